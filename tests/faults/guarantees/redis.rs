//! The driver for Redis.

use std::any::Any;
use std::io;
use std::time::Duration;

use support::redis::{Client, encode};

use super::{FrontEnd, Target, Writer};

const LIST: &str = "redis";

pub(super) struct Redis;

impl FrontEnd for Redis {
    fn name(&self) -> &'static str {
        LIST
    }

    fn connect(&self, to: &Target) -> Result<Box<dyn Writer>, String> {
        let mut client = open(to).map_err(|error| error.to_string())?;
        Ok(Box::new(move |value: &str, limit: Duration| {
            let pushed = client.set_timeout(limit).and_then(|()| client.call(&["RPUSH", LIST, value]));
            pushed.map(|length| length.texts().concat()).map_err(|error| error.to_string())
        }))
    }

    fn read(&self, at: &Target, from: i64, values: &mut Vec<String>) -> Result<(), String> {
        let range = open(at).and_then(|mut client| client.call(&["LRANGE", LIST, &from.to_string(), "-1"]));
        range.map(|range| values.extend(range.texts())).map_err(|error| error.to_string())
    }

    fn begin_reading(&self, at: &Target) -> Box<dyn Any + Send> {
        let mut client = open(at).unwrap();
        client.write(&encode(&["LRANGE", LIST, "0", "-1"])).unwrap();
        Box::new(client)
    }
}

fn open(to: &Target) -> io::Result<Client> {
    let mut client = Client::connect(&to.redis)?;
    let (user, password) = to.login.unwrap_or_default();
    client.call(&["AUTH", user, password]).map(|_| client)
}
