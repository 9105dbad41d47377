//! Answers one HTTP request.

use std::sync::Arc;

use access::{Accepted, Peer};
use broker_core::Broker;
use bytes::Bytes;
use http_body_util::Full;
use http_common::{Access, host};
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::{Method, Request, Response};
use queue_spec::sqs::is_identifier;
use queues::{Buffers, QueueClient};
use serde_json::Value;
use tokio::time::Instant;
use uuid::Uuid;

use super::signature::Authorization;
use super::{body, guard, header, signature};
use crate::actions;
use crate::context::{Context, Site};
use crate::error::{Kind, Result, Service};
use crate::protocol::{Members, Params, json, query, xml};

const MAX_REGION_LENGTH: usize = 64;

/// A request in progress.
struct Exchange<'a> {
    broker: &'a Arc<Broker>,
    accepted: &'a Accepted,
    is_json: bool,
    /// These two are known better once the body is decoded.
    service: Service,
    action: String,
}

/// The body of a response. It counts towards the broker's memory until it is sent.
struct Counted {
    body: Vec<u8>,
    _client: QueueClient,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

pub(super) async fn respond(
    broker: &Arc<Broker>,
    accepted: &Accepted,
    request: Request<Incoming>,
) -> Response<Full<Bytes>> {
    let (request, body) = request.into_parts();
    let target = header(&request, "x-amz-target");
    let is_json = target.is_some() || header(&request, "content-type").is_some_and(|kind| kind.contains("json"));
    let action =
        target.map(|target| target.strip_prefix("AmazonSQS.").unwrap_or(target)).unwrap_or_default().to_owned();
    let mut exchange = Exchange { broker, accepted, is_json, service: Service::Sqs, action };
    accepted.peer().stats.mark_active(Instant::now(), None);
    let result = exchange.run(request, body).await;
    accepted.peer().stats.mark_active(Instant::now(), None);
    exchange.encode(result)
}

impl Exchange<'_> {
    async fn run(&mut self, request: Parts, body: Incoming) -> Result<(Value, Context)> {
        let (body, share) = body::read(&self.broker.access.budget, body).await?;
        let peer = self.authenticate(&request, &body).await;
        let peer = peer.inspect_err(|error| self.accepted.log_rejection(&error.message))?;
        let members = self.decode(&request, body)?;
        let mut context = Context::open(self.broker.clone(), peer, self.site(&request)).await?;
        context.trace = header(&request, "x-amzn-trace-id").map(str::to_owned);
        drop(request); // or a long poll would keep a second read buffer
        let (service, action) = (self.service, self.action.clone());
        let work = async move {
            let _share = share;
            actions::run(&mut context, service, &action, Params(&members)).await.map(|result| (result, context))
        };
        if actions::is_cancellable(&self.action) {
            return work.await;
        }
        model::spawn(work).await.map_err(|_| Kind::ServiceUnavailable.because("The request was interrupted."))?
    }

    async fn authenticate(&self, request: &Parts, body: &[u8]) -> Result<Peer> {
        let mut peer = self.accepted.peer().clone();
        if peer.listener.has_login {
            peer.log_in(signature::check(self.broker, request, body).await?);
        } else {
            guard::check(self.broker, request)?;
        }
        Ok(peer)
    }

    fn decode(&mut self, request: &Parts, body: Vec<u8>) -> Result<Members> {
        let Parts { method, uri, .. } = request;
        let mut members = if self.is_json {
            json::decode(&body)?
        } else {
            let members = query::decode(uri.query().unwrap_or_default().as_bytes(), &body)?;
            self.action = Params(&members).text("Action")?.unwrap_or_default().to_owned();
            self.service = match Params(&members).text("Version")?.or(Authorization::of(request).map(|it| it.service)) {
                Some("2010-03-31" | "sns") => Service::Sns,
                Some("2011-06-15" | "sts") => Service::Sts,
                _ => Service::Sqs,
            };
            members
        };
        if self.action.is_empty() || ![Method::GET, Method::POST].contains(method) {
            let reason = "This is Tidelog's port for Amazon SQS. Send a GET or a POST with Action or X-Amz-Target.";
            return Err(Kind::MissingAction.because(reason));
        }
        if uri.path() != "/" {
            members.entry("QueueUrl").or_insert_with(|| uri.path().into());
        }
        Ok(members)
    }

    /// The SDK for JavaScript connects to a queue's URL, so that must have the host by which the client has come.
    fn site(&self, request: &Parts) -> Site {
        let access = Access { has_tls: self.accepted.peer().listener.has_tls(), ..Access::default() };
        let scheme = if access.is_https(&request.headers) { "https" } else { "http" };
        let region = Authorization::of(request).map(|it| it.region).filter(|it| is_identifier(it, MAX_REGION_LENGTH));
        Site {
            endpoint: format!("{scheme}://{}", host(&request.headers)),
            region: region.map_or_else(|| Site::default().region, str::to_owned),
        }
    }

    fn encode(self, result: Result<(Value, Context)>) -> Response<Full<Bytes>> {
        let Exchange { is_json, service, action, .. } = self;
        let id = Uuid::from_bytes(self.broker.env.random.bytes()).to_string();
        let mut response = Response::builder()
            .header("content-type", if is_json { "application/x-amz-json-1.0" } else { "text/xml; charset=utf-8" })
            .header("x-amzn-requestid", &id);
        let body = match result {
            Ok((result, Context { queues, .. })) => {
                let body = if is_json { json::encode(result) } else { xml::encode(service, &action, &result, &id) };
                if queues.is_stopping() {
                    response = response.header("connection", "close");
                }
                queues.report_buffers(Buffers { output_bytes: body.len(), ..Buffers::default() });
                Bytes::from_owner(Counted { body, _client: queues })
            }
            Err(error) => {
                let query_error = format!("{};{}", error.kind.code(service), error.kind.fault());
                response = response.status(error.kind.status()).header("x-amzn-query-error", query_error);
                if is_json { json::encode_error(&error) } else { xml::encode_error(service, &error, &id) }.into()
            }
        };
        response.body(Full::new(body)).expect("the status and the headers are valid")
    }
}
