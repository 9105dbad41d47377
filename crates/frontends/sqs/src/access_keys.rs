//! The requests of `tidelog user key`. The SQS port does not serve them, so that no key can create another.

use queues::ClientError;
use serde_json::{Value, json};

use crate::context::Context;
use crate::error::Result;
use crate::protocol::Params;

pub(crate) async fn create(context: &Context, params: Params<'_>) -> Result<Value> {
    let created = context.broker.metadata.create_access_key(context.queues.client(), params.required("UserName")?);
    let (id, secret) = created.await.map_err(ClientError::from)??;
    Ok(json!({ "AccessKeyId": id, "SecretAccessKey": secret }))
}

pub(crate) async fn list(context: &Context) -> Result<Value> {
    let keys = context.broker.metadata.access_keys(context.queues.client()).await?.into_iter();
    let keys = keys.map(
        |key| json!({ "AccessKeyId": key.id, "UserName": security::user_of(&key.owner), "CreateDate": key.issued_ms }),
    );
    Ok(json!({ "AccessKeyMetadata": keys.collect::<Value>() }))
}

pub(crate) async fn delete(context: &Context, params: Params<'_>) -> Result<Value> {
    let revoked = context.broker.metadata.revoke_access_key(context.queues.client(), params.required("AccessKeyId")?);
    revoked.await.map_err(ClientError::from)??;
    Ok(Value::Null)
}
