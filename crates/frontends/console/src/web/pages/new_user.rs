//! Creating a user, and the settings for its clients.

use admin::{ClientKind, ClientSettings, NewUser, random_password};
use axum::http::HeaderMap;
use axum::http::header::{CONTENT_TYPE, ORIGIN};
use axum::response::IntoResponse;
use http_common::{Failure, HttpResult, RequestContext, host, host_name, is_this_machine};
use maud::{Html, html};
use serde::{Deserialize, Serialize};

use crate::web::form::Change;
use crate::web::layout::{copy_button, notice, token};
use crate::web::respond::Respond;

/// The name under which the CA certificate is downloaded.
const CA_FILE: &str = "tidelog-ca.pem";

pub(crate) async fn form(context: RequestContext) -> HttpResult {
    context.show("New user", &(), |()| html! {
        h1 { "New user" }
        form.fields method="post" action="/users" {
            (token(&context))
            label { "Name" input name="name" required autocomplete="off" autofocus; }
            label { "Produces to" input name="produce" autocomplete="off"; small { "Topics, separated by commas. A name that ends in * matches by prefix." } }
            label { "Consumes from" input name="consume" autocomplete="off"; }
            label { "Consumer groups" input name="group" autocomplete="off"; }
            button.main { "Create" }
            p.none { "A random password is generated and shown once, together with the client settings." }
        }
    })
}

#[derive(Deserialize)]
pub(crate) struct New {
    name: String,
    #[serde(default)]
    produce: String,
    #[serde(default)]
    consume: String,
    #[serde(default)]
    group: String,
}

#[derive(Serialize)]
struct Created {
    user: String,
    password: String,
    settings: String,
    ca_certificate: Option<String>,
}

pub(crate) async fn create(headers: HeaderMap, Change(context, new): Change<New>) -> HttpResult {
    let name = new.name.trim().to_owned();
    if name.is_empty() || name == "*" {
        return Err(Failure::Field("name", "a user needs a name other than *, which matches all users".to_owned()));
    }
    let names = |text: &str| -> Vec<String> {
        text.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
    };
    let mut user = NewUser {
        name: name.clone(),
        produce: names(&new.produce),
        consume: names(&new.consume),
        group: names(&new.group),
        ..NewUser::default()
    };
    user.complete(&context.client).await;
    // Look up the brokers first. The password is shown only once, so nothing may fail after the user is created.
    let bootstrap = admin::bootstrap_for_clients(&context.client, None).await?;
    let password = random_password();
    user.create(&context.client, &password).await?;
    let access = &context.site.access;
    // A path on the console's machine is useless elsewhere, or outside of its container.
    let origin = headers.get(ORIGIN).and_then(|origin| origin.to_str().ok()?.split("://").nth(1));
    let is_local = !access.is_public && is_this_machine(host_name(origin.unwrap_or(host(&headers))));
    let download = access.ca.pem.as_ref().map(|_| CA_FILE.into());
    let ca_file = if is_local { access.ca.path.clone().or(download) } else { download.or(access.ca.path.clone()) };
    let amqp_url = admin::amqp_url(&context.client, &bootstrap, &name, &password).await;
    let settings = user.settings(password.clone(), bootstrap, ca_file, context.client.options().tls.is_some());
    let settings = ClientSettings { ca_pem: access.ca.pem.clone(), ..settings };
    let created = Created {
        user: name,
        password,
        settings: settings.all(amqp_url.as_deref()),
        ca_certificate: access.ca.pem.clone(),
    };
    context.show("New user", &created, |_| view(&settings, amqp_url.as_deref(), &user.notes()))
}

fn view(settings: &ClientSettings, amqp_url: Option<&str>, notes: &[String]) -> Html {
    html! {
        h1 { "The user " (settings.user) " was created" }
        p { "The password is shown only once. Copy the settings that the user's clients need." }
        pre { "user      " (settings.user) "\npassword  " (settings.password) }
        @for note in notes { (notice(note)) }
        @if settings.has_tls && settings.authority.is_none() {
            (notice("the brokers' CA is unknown here. Unless it is a public CA, add its certificate to these settings"))
        }
        @for (heading, kind) in ClientKind::ALL {
            h2 { @if kind == ClientKind::Shell { "Tidelog's command line" } @else { (heading) } }
            @if kind == ClientKind::Librdkafka && settings.ca_pem.is_some() {
                p {
                    code { "ssl.ca.location" } " must be the path of "
                    a href={ "/" (CA_FILE) } download { "the CA certificate" } " on the client's machine."
                }
            }
            (copy_button())
            pre tabindex="0" { (settings.of(kind)) }
        }
        @if let Some(url) = amqp_url {
            h2 { "RabbitMQ's clients" }
            (copy_button())
            pre tabindex="0" { (url) }
        }
        p { a href="/users" { "Back to all users" } }
    }
}

pub(crate) async fn ca_certificate(context: RequestContext) -> HttpResult {
    let pem = context.site.access.ca.pem.clone();
    let pem = pem.ok_or_else(|| Failure::Missing("the brokers' CA is unknown here".to_owned()))?;
    Ok(([(CONTENT_TYPE, "application/x-pem-file")], pem).into_response())
}
