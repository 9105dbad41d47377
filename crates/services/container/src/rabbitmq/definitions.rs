//! The definitions that are imported at each start: the mounted ones, and the default user and virtual host.

use std::path::Path;

use serde_json::{Map, Value, json};

use super::conf::{DIRECTORY, files_in};
use crate::properties::Properties;

const GUEST: &str = "guest";

/// The settings with the path of definitions.
const PATHS: [&str; 3] = ["load_definitions", "management.load_definitions", "definitions.local.path"];

/// A definitions file, with its name for errors.
pub type Definitions = (String, Value);

pub(super) struct Initial {
    /// The default virtual host, and then the mounted files.
    files: Vec<Definitions>,
    /// There is none if the files have users. Any file replaces `guest`, as in RabbitMQ.
    default_user: Option<DefaultUser>,
}

struct DefaultUser {
    name: String,
    definitions: Value,
    is_configured: bool,
    /// False for the well-known password, which must not return once it is changed or its user is deleted.
    has_own_password: bool,
    may_do_everything: bool,
}

impl Initial {
    pub(super) fn take(conf: &mut Properties, root: &Path) -> Result<Self, String> {
        let vhost = conf.take_or("default_vhost", "/");
        let mut files = vec![("default_vhost".to_owned(), json!({ "vhosts": [{ "name": vhost }] }))];
        for (path, origin) in PATHS.iter().filter_map(|name| conf.take(name)) {
            let found = files_in(&crate::inside(root, &path))?;
            if found.is_empty() {
                return Err(format!("there are no definitions at {path}: mount that file, or remove it from {origin}"));
            }
            files.extend(found.iter().map(|file| read(file)).collect::<Result<Vec<_>, _>>()?);
        }
        if files.len() == 1 && root.join(DIRECTORY).join("definitions.json").is_file() {
            tracing::warn!(
                "/{DIRECTORY}/definitions.json is not loaded, as in RabbitMQ 4: set load_definitions in rabbitmq.conf"
            );
        }
        let user = DefaultUser::take(conf, &vhost);
        let mut initial = Initial { files, default_user: None };
        if initial.files.len() == 1 || (user.is_configured && initial.users().next().is_none()) {
            initial.default_user = Some(user);
        } else if user.is_configured {
            let effect =
                if initial.has_user(&user.name) { "has the password in the definitions" } else { "is not created" };
            tracing::warn!(
                "the default user {} {effect}: as in RabbitMQ, definitions with users replace it",
                user.name
            );
        } else if initial.users().next().is_none() {
            tracing::warn!(
                "as in RabbitMQ, definitions replace the user guest: add users to them, or set RABBITMQ_DEFAULT_USER"
            );
        }
        Ok(initial)
    }

    pub(super) fn has_user(&self, name: &str) -> bool {
        self.users().any(|user| user["name"] == name)
            || self.default_user.as_ref().is_some_and(|user| user.name == name)
    }

    /// Returns the default user, if each start sets it and nothing limits it. Otherwise the volume may have another user of that name.
    pub(super) fn super_user(&self) -> Option<&str> {
        self.default_user
            .as_ref()
            .filter(|user| user.has_own_password && user.may_do_everything)
            .map(|user| user.name.as_str())
    }

    /// Warns about default users who have the well-known password, also from an earlier start.
    pub(super) fn warn_of_guests(&self, broker: &broker_core::Broker) {
        let others = self.default_user.iter().map(|user| user.name.as_str()).filter(|name| *name != GUEST);
        for name in others.chain([GUEST]).filter(|name| broker.access.has_password(name, GUEST)) {
            tracing::warn!("the user {name} has the password that everybody knows: change it, or delete the user");
        }
    }

    /// Returns the files to import, in order.
    pub(super) fn files(&self, has_users: bool) -> Vec<Definitions> {
        let user = self.default_user.iter().filter(|user| user.has_own_password || !has_users);
        if let Some(user) =
            self.default_user.as_ref().filter(|user| user.is_configured && !user.has_own_password && has_users)
        {
            tracing::warn!(
                "without RABBITMQ_DEFAULT_PASS, the default user {} is created only at the first start",
                user.name
            );
        }
        self.files
            .iter()
            .cloned()
            .chain(user.map(|user| ("the default user".to_owned(), user.definitions.clone())))
            .collect()
    }

    fn users(&self) -> impl Iterator<Item = &Value> {
        self.files.iter().filter_map(|(_, file)| file["users"].as_array()).flatten()
    }
}

impl DefaultUser {
    fn take(conf: &mut Properties, vhost: &str) -> Self {
        let has_own_password = conf.get("default_pass").is_some();
        let is_configured = has_own_password || conf.get("default_user").is_some();
        let (name, password) = (conf.take_or("default_user", GUEST), conf.take_or("default_pass", GUEST));
        let [configure, write, read] =
            ["configure", "write", "read"].map(|kind| conf.take_or(&format!("default_permissions.{kind}"), ".*"));
        let given = conf.take_all("default_user_tags.");
        let mut tags: Vec<&str> =
            given.iter().filter(|(_, value)| value == "true").map(|(tag, _)| tag.as_str()).collect();
        tags.extend(given.is_empty().then_some("administrator"));
        DefaultUser {
            may_do_everything: tags.contains(&"administrator")
                && [&configure, &write, &read].iter().all(|it| *it == ".*"),
            definitions: json!({
                "users": [{ "name": name, "password": password, "tags": tags }],
                "permissions": [{ "user": name, "vhost": vhost, "configure": configure, "write": write, "read": read }],
                "remote_guest": true,
            }),
            name,
            is_configured,
            has_own_password,
        }
    }
}

fn read(file: &Path) -> Result<Definitions, String> {
    let name = file.display().to_string();
    let mut content: Map<String, Value> =
        serde_json::from_str(&crate::read(file)?).map_err(|error| format!("{name} is not a JSON object: {error}"))?;
    // Otherwise an edit of the file would keep the broker from starting, and nobody could delete the old queue.
    content.insert("keep_existing".to_owned(), true.into());
    // `check_protections` has refused a configuration that limits this user to its machine.
    content.insert("remote_guest".to_owned(), true.into());
    Ok((name, content.into()))
}
