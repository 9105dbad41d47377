//! The clients of Amazon SQS and SNS against the real binary.
//!
//! | module | tests |
//! |---|---|
//! | `like_elasticmq` | `python/scenarios.py` on Tidelog and on ElasticMQ |
//! | `programs` | SNS, Celery, the SDKs for JavaScript and Java, other protocols, Lambda handlers, security; their linters |
//! | `failures` | killed and frozen brokers |

mod failures;
mod like_elasticmq;
mod programs;

use std::path::{Path, PathBuf};

use support::Program;
use testkit::process::{Broker, Launch, require};

fn launch() -> Launch {
    Broker::launch().set("sqs", "127.0.0.1:0").set("amqp", "127.0.0.1:0")
}

fn endpoint(broker: &mut Broker) -> String {
    format!("http://{}", broker.sqs_address().unwrap())
}

fn path(in_tests: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(in_tests)
}

/// Gives a program an endpoint and dummy keys, so that it reaches nothing else.
fn aws(program: Program, endpoint: &str) -> Program {
    let variables = [
        ("AWS_ENDPOINT_URL", endpoint),
        ("AWS_ENDPOINT_URL_SQS", endpoint),
        ("AWS_ENDPOINT_URL_SNS", endpoint),
        ("AWS_REGION", "eu-west-1"),
        ("AWS_DEFAULT_REGION", "eu-west-1"),
        ("AWS_ACCESS_KEY_ID", "any"),
        ("AWS_SECRET_ACCESS_KEY", "any"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
    ];
    variables.into_iter().fold(program, |program, (name, value)| program.env(name, value))
}

/// Returns a run of the tests in a file of `python/`.
fn pytest(file: &str, endpoint: &str) -> Program {
    let python = Program::new(require::tool("python").join("bin/python"));
    aws(
        python.args(["-m", "pytest", "-q", "-p", "no:cacheprovider", "--tb=short"]).arg(path("sqs/python").join(file)),
        endpoint,
    )
}
