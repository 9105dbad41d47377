//! The web console. Each page is HTML, or JSON at the same URL for `Accept: application/json`.
//!
//! | module | job |
//! |---|---|
//! | `pages` | one module for each page |
//! | `respond`, `form`, `urls` | responses; submitted forms; links, and names in them |
//! | `layout`, `format`, `listed`, `plot` | the layout of a page, and its parts |
//! | `browse` | reading, searching, showing and editing records |
//! | `health` | the checks of the cluster, its groups, transactions and queues |
//! | `lag_history`, `broker_history` | the last minutes of a group's lag; the last hours of the broker |
//! | `written` | the records written in the last hours |
//! | `cache` | slow responses, cached for some seconds |

use std::sync::Arc;

pub(crate) mod broker_history;
mod browse;
mod cache;
mod form;
mod format;
mod health;
mod lag_history;
pub(crate) mod layout;
mod listed;
pub(crate) mod pages;
mod plot;
mod respond;
pub(crate) mod urls;
mod written;

/// The samples that plots, rates and the detection of stuck partitions use.
pub(crate) struct History {
    lags: lag_history::Histories,
    bars: written::BarOffsets,
    stalls: Arc<health::Stalls>,
    /// `None` if the console does not run in a broker.
    broker: Option<broker_history::BrokerHistory>,
}

impl History {
    pub(crate) fn new(broker: Option<broker_history::BrokerHistory>) -> Self {
        let stalls = broker.as_ref().map(|it| it.stalls.clone()).unwrap_or_default();
        History { lags: lag_history::Histories::default(), bars: written::BarOffsets::default(), stalls, broker }
    }
}
