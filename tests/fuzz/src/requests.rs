//! Frames from clients. The encoder must reproduce each request that the decoder accepts.

#[path = "../../../crates/clients/wire/tests/served_apis/mod.rs"]
#[macro_use]
mod served_apis;

use std::fmt::Debug;

use bytes::Bytes;
use wire::messages::*;
use wire::{Incoming, RequestHeader, decode, encode_request, parse_request};

fn round_trip<R: Request + Debug>(header: &RequestHeader, body: Bytes) {
    let Ok(request) = decode::<R>(header.version, body) else { return };
    let frame = encode_request(header.version, 1, None, &request).expect("what was decoded can be encoded");
    let Ok(Incoming::Request(again, body)) = parse_request(frame.to_bytes().slice(4..)) else {
        panic!("{request:?} was encoded to what is no request");
    };
    assert_eq!((again.api, again.version), (header.api, header.version));
    // Compared as text, because a quota may be NaN, which is not equal to itself.
    let again = decode::<R>(header.version, body).expect("what was encoded can be decoded");
    assert_eq!(format!("{again:?}"), format!("{request:?}"));
}

macro_rules! by_api {
    ($($test:ident $api:ident $request:ident;)*) => {
        fn feed(header: &RequestHeader, body: Bytes) {
            match header.api {
                $(wire::ApiKey::$api => round_trip::<$request>(header, body),)*
                _ => {}
            }
        }
    };
}

with_served_apis! { by_api }

pub(crate) fn run(frame: &[u8]) {
    if let Ok(Incoming::Request(header, body)) = parse_request(Bytes::copy_from_slice(frame)) {
        feed(&header, body);
    }
}
