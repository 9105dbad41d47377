//! Building blocks for guards. A guard is the authorization check of an API, which runs before the handler and may
//! remove unauthorized items from the request.

use model::ErrorCode;

use crate::guards::Access;

/// The result of a guard. `R` is the response.
pub(crate) enum Guard<R> {
    /// The handler answers what is left of the request.
    Pass,
    /// The request is rejected as a whole, with this response.
    Reject(R),
    /// The handler answers what is left of the request, and then its response is changed.
    Change(Box<dyn FnOnce(&mut R) + Send>),
}

/// The guard of an API that everybody may use.
pub(crate) fn everybody<Q, R>(_: &mut Q, _: &Access) -> Guard<R> {
    Guard::Pass
}

impl<R> Guard<R> {
    /// Rejects the whole request if the permission check `right` has failed. `rejected` builds the response.
    pub(crate) fn require(right: Result<(), ErrorCode>, rejected: impl FnOnce(ErrorCode) -> R) -> Self {
        match right {
            Ok(()) => Guard::Pass,
            Err(error) => Guard::Reject(rejected(error)),
        }
    }
}

impl Access {
    /// Removes the items of a request that fail the permission check `right`. `rejected` builds an error result for
    /// each. These are appended to the response's `results`, after the handler's results.
    pub(crate) fn remove<R: 'static, T, U: Send + 'static>(
        &self,
        items: &mut Vec<T>,
        right: impl Fn(&T) -> Result<(), ErrorCode>,
        rejected: impl Fn(T, ErrorCode) -> U,
        results: fn(&mut R) -> &mut Vec<U>,
    ) -> Guard<R> {
        let mut removed = Vec::new();
        for item in std::mem::take(items) {
            match right(&item) {
                Ok(()) => items.push(item),
                Err(error) => {
                    self.log_rejection();
                    removed.push(rejected(item, error));
                }
            }
        }
        if removed.is_empty() {
            Guard::Pass
        } else {
            Guard::Change(Box::new(move |response| results(response).extend(removed)))
        }
    }

    /// Extends the guard `removed`, so that `hide` masks what the client may not see in the handler's response. The
    /// results of removed items are appended after `hide` has run.
    pub(crate) fn mask<R: 'static>(
        &self,
        removed: Guard<R>,
        hide: impl FnOnce(&mut R, &Access) + Send + 'static,
    ) -> Guard<R> {
        let access = self.clone();
        match removed {
            Guard::Reject(response) => Guard::Reject(response),
            Guard::Pass => Guard::Change(Box::new(move |response| hide(response, &access))),
            Guard::Change(add_results) => Guard::Change(Box::new(move |response| {
                hide(response, &access);
                add_results(response);
            })),
        }
    }
}
