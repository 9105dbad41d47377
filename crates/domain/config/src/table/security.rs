//! The broker's settings for authentication, authorization and encryption. A setting that would make a broker safer is
//! rejected until Tidelog supports it: a user who sets it would trust it.

use super::{
    ANY_NEW_NAME, FEW_FETCHES, FORMAT_DETECTED, NO_CLIENT_LOGIN, NO_JVM, NO_KERBEROS, NO_SCOPES, OWN_PORT,
    TLS_LIBRARY_DECIDES,
};
use crate::rule::Rule;
use crate::setting::{Setting, boolean, class, double, int, list, long, password, short, string};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    string("authorizer.class.name").default("")
        .works("`org.apache.kafka.metadata.authorizer.StandardAuthorizer` lets clients do only what ACLs allow. If empty, everyone may do everything."),
    long("connections.max.reauth.ms").default("0")
        .works("Time after which a client must authenticate again on the same connection; 0 means never. A session that uses a token also ends when the token expires."),
    long("delegation.token.expiry.check.interval.ms").default("3600000").at_least(1)
        .works("Interval at which expired delegation tokens are removed."),
    long("delegation.token.expiry.time.ms").default("86400000").at_least(1)
        .works("Time after which a delegation token expires unless it is renewed."),
    long("delegation.token.max.lifetime.ms").default("604800000").at_least(1)
        .works("Maximum lifetime of a delegation token."),
    password("delegation.token.secret.key")
        .works("Secret that signs delegation tokens, the same on all brokers. Without it, delegation tokens are disabled."),
    class("principal.builder.class").default("org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder").per_broker()
        .rejected(NO_JVM, "Java class that builds the principal of a connection."),
    class("sasl.client.callback.handler.class")
        .rejected(NO_JVM, "Java class for SASL as a client."),
    list("sasl.enabled.mechanisms").default("GSSAPI").per_broker()
        .works("SASL mechanisms that clients may use: SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER."),
    password("sasl.jaas.config").per_broker()
        .works("Users of PLAIN with their passwords, as `user_NAME=\"password\"` in JAAS format. Users that were created at runtime can use PLAIN too."),
    string("sasl.kerberos.kinit.cmd").default("/usr/bin/kinit").per_broker()
        .rejected(NO_KERBEROS, "Path of kinit."),
    long("sasl.kerberos.min.time.before.relogin").default("60000").per_broker()
        .rejected(NO_KERBEROS, "Time between two refreshes of a ticket."),
    list("sasl.kerberos.principal.to.local.rules").default("DEFAULT").per_broker()
        .rejected(NO_KERBEROS, "Rules that turn principals into short names."),
    string("sasl.kerberos.service.name").per_broker()
        .rejected(NO_KERBEROS, "Kerberos name of the broker."),
    double("sasl.kerberos.ticket.renew.jitter").default("0.05").per_broker()
        .rejected(NO_KERBEROS, "Random part of the renewal time."),
    double("sasl.kerberos.ticket.renew.window.factor").default("0.8").per_broker()
        .rejected(NO_KERBEROS, "Part of a ticket's life after which it is renewed."),
    class("sasl.login.callback.handler.class")
        .rejected(NO_JVM, "Java class for logging in."),
    class("sasl.login.class")
        .rejected(NO_JVM, "Java class that logs in."),
    int("sasl.login.connect.timeout.ms")
        .rejected(NO_CLIENT_LOGIN, "Timeout for connecting to the identity provider."),
    int("sasl.login.read.timeout.ms")
        .rejected(NO_CLIENT_LOGIN, "Timeout for a response of the identity provider."),
    short("sasl.login.refresh.buffer.seconds").default("300").per_broker()
        .rejected(NO_CLIENT_LOGIN, "Time before the end of a credential at which it is renewed."),
    short("sasl.login.refresh.min.period.seconds").default("60").per_broker()
        .rejected(NO_CLIENT_LOGIN, "Minimum time between two renewals of a credential."),
    double("sasl.login.refresh.window.factor").default("0.8").per_broker()
        .rejected(NO_CLIENT_LOGIN, "Part of a credential's life after which it is renewed."),
    double("sasl.login.refresh.window.jitter").default("0.05").per_broker()
        .rejected(NO_CLIENT_LOGIN, "Random part of the time at which a credential is renewed."),
    long("sasl.login.retry.backoff.max.ms").default("10000")
        .rejected(NO_CLIENT_LOGIN, "Maximum backoff before a login is retried."),
    long("sasl.login.retry.backoff.ms").default("100")
        .rejected(NO_CLIENT_LOGIN, "Initial backoff before a login is retried."),
    string("sasl.mechanism.controller.protocol").default("GSSAPI")
        .idle(OWN_PORT, "SASL mechanism towards controllers."),
    string("sasl.mechanism.inter.broker.protocol").default("GSSAPI").per_broker()
        .idle(OWN_PORT, "SASL mechanism between brokers."),
    boolean("sasl.oauthbearer.allow.unverified.audience").default("false")
        .works("Accepts tokens for any audience, without sasl.oauthbearer.expected.audience."),
    boolean("sasl.oauthbearer.allow.unverified.issuer").default("false")
        .works("Accepts tokens of any issuer whose keys are known, without sasl.oauthbearer.expected.issuer."),
    string("sasl.oauthbearer.assertion.algorithm").default("RS256").rule(Rule::OneOfAnyCase(&["ES256", "RS256"]))
        .rejected(NO_CLIENT_LOGIN, "Algorithm that signs assertions."),
    string("sasl.oauthbearer.assertion.claim.aud")
        .rejected(NO_CLIENT_LOGIN, "Audience in assertions."),
    int("sasl.oauthbearer.assertion.claim.exp.seconds").default("300").between(0, 86_400)
        .rejected(NO_CLIENT_LOGIN, "Lifetime of an assertion."),
    string("sasl.oauthbearer.assertion.claim.iss")
        .rejected(NO_CLIENT_LOGIN, "Issuer in assertions."),
    boolean("sasl.oauthbearer.assertion.claim.jti.include").default("false")
        .rejected(NO_CLIENT_LOGIN, "Adds an id to assertions."),
    int("sasl.oauthbearer.assertion.claim.nbf.seconds").default("60").between(0, 3600)
        .rejected(NO_CLIENT_LOGIN, "Time before an assertion's creation from which it is valid."),
    string("sasl.oauthbearer.assertion.claim.sub")
        .rejected(NO_CLIENT_LOGIN, "Subject in assertions."),
    string("sasl.oauthbearer.assertion.file")
        .rejected(NO_CLIENT_LOGIN, "File with an assertion."),
    string("sasl.oauthbearer.assertion.private.key.file")
        .rejected(NO_CLIENT_LOGIN, "File with the key that signs assertions."),
    password("sasl.oauthbearer.assertion.private.key.passphrase")
        .rejected(NO_CLIENT_LOGIN, "Passphrase of the key that signs assertions."),
    string("sasl.oauthbearer.assertion.template.file")
        .rejected(NO_CLIENT_LOGIN, "File with a template of assertions."),
    string("sasl.oauthbearer.client.credentials.client.id")
        .rejected(NO_CLIENT_LOGIN, "Client id at the identity provider."),
    password("sasl.oauthbearer.client.credentials.client.secret")
        .rejected(NO_CLIENT_LOGIN, "Client secret at the identity provider."),
    int("sasl.oauthbearer.clock.skew.seconds").default("30")
        .works("Allowed difference between clocks when a token's times are checked."),
    list("sasl.oauthbearer.expected.audience").default("")
        .works("Allowed audiences. A token must have one of them."),
    string("sasl.oauthbearer.expected.issuer")
        .works("Issuer that a token must have."),
    long("sasl.oauthbearer.jwks.endpoint.refresh.ms").default("3600000")
        .works("Interval at which the identity provider's keys are fetched. A token with an unknown key triggers an earlier fetch."),
    long("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms").default("10000")
        .idle(FEW_FETCHES, "Maximum backoff before the identity provider's keys are fetched again after an error."),
    long("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms").default("100")
        .idle(FEW_FETCHES, "Initial backoff before the identity provider's keys are fetched again after an error."),
    string("sasl.oauthbearer.jwks.endpoint.url")
        .works("URL of the identity provider's keys (a JSON Web Key Set): `https:`, `http:`, or `file:` with an absolute path."),
    class("sasl.oauthbearer.jwt.retriever.class").default("org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever")
        .rejected(NO_JVM, "Java class that fetches tokens."),
    class("sasl.oauthbearer.jwt.validator.class").default("org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator")
        .rejected(NO_JVM, "Java class that checks tokens."),
    string("sasl.oauthbearer.scope")
        .rejected(NO_CLIENT_LOGIN, "Scope to request from the identity provider."),
    string("sasl.oauthbearer.scope.claim.name").default("scope")
        .idle(NO_SCOPES, "Claim that holds the scope."),
    string("sasl.oauthbearer.sub.claim.name").default("sub")
        .works("Claim that holds the user's name."),
    string("sasl.oauthbearer.token.endpoint.url")
        .rejected(NO_CLIENT_LOGIN, "URL at which the identity provider issues tokens."),
    class("sasl.server.callback.handler.class")
        .works("Java class that checks tokens. Only Kafka's own class for OAUTHBEARER is accepted, and it has no effect."),
    int("sasl.server.max.receive.size").default("524288")
        .works("Maximum size of a request before a client has authenticated."),
    string("security.inter.broker.protocol").default("PLAINTEXT").one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"])
        .idle(OWN_PORT, "Protocol between brokers."),
    string("security.providers")
        .rejected(NO_JVM, "Java classes that provide algorithms."),
    boolean("ssl.allow.dn.changes").default("false")
        .idle(ANY_NEW_NAME, "Allows a new certificate with another name."),
    boolean("ssl.allow.san.changes").default("false")
        .idle(ANY_NEW_NAME, "Allows a new certificate with other alternative names."),
    list("ssl.cipher.suites").default("").per_broker()
        .works("Cipher suites that clients may use, by Java's names. Unknown ones are ignored. If empty, all safe suites."),
    string("ssl.client.auth").default("none").one_of(&["required", "requested", "none"]).per_broker()
        .works("Decides if clients must present a certificate; `requested` also accepts clients without one. For a SASL listener, it applies only with the listener's prefix."),
    list("ssl.enabled.protocols").default("TLSv1.2,TLSv1.3").per_broker()
        .works("Versions of TLS that clients may use: TLSv1.2, TLSv1.3. Others are ignored."),
    string("ssl.endpoint.identification.algorithm").default("https").per_broker()
        .idle(OWN_PORT, "Method that compares host names with certificates."),
    class("ssl.engine.factory.class").per_broker()
        .rejected(NO_JVM, "Java class that creates TLS engines."),
    password("ssl.key.password").per_broker()
        .works("Password of the private key, if it is not that of ssl.keystore.location."),
    string("ssl.keymanager.algorithm").default("SunX509").per_broker()
        .rejected(NO_JVM, "Java's key manager."),
    password("ssl.keystore.certificate.chain").per_broker()
        .works("Certificate chain in PEM, in place of a file."),
    password("ssl.keystore.key").per_broker()
        .works("Private key in PEM, in place of a file."),
    string("ssl.keystore.location").per_broker()
        .works("PEM, PKCS12 or JKS file with the broker's private key, its certificate, and any intermediate certificates. A changed file applies to new connections."),
    password("ssl.keystore.password").per_broker()
        .works("Password of the file in ssl.keystore.location."),
    string("ssl.keystore.type").default("JKS").per_broker()
        .idle(FORMAT_DETECTED, "Format of the file in ssl.keystore.location."),
    string("ssl.principal.mapping.rules").default("DEFAULT")
        .works("Rules that map the subject of a client certificate to a user name: `RULE:pattern/replacement/`, followed by `L` or `U` for lower or upper case, or `DEFAULT` for the whole subject. The first matching rule applies."),
    string("ssl.protocol").default("TLSv1.3").per_broker()
        .idle(TLS_LIBRARY_DECIDES, "Preferred version of TLS."),
    string("ssl.provider").per_broker()
        .rejected(NO_JVM, "Java's provider of TLS."),
    string("ssl.secure.random.implementation").per_broker()
        .rejected(NO_JVM, "Java's source of randomness."),
    string("ssl.trustmanager.algorithm").default("PKIX").per_broker()
        .rejected(NO_JVM, "Java's trust manager."),
    password("ssl.truststore.certificates").per_broker()
        .works("CA certificates for client certificates in PEM, in place of a file."),
    string("ssl.truststore.location").per_broker()
        .works("PEM, PKCS12 or JKS file with the CA certificates that sign client certificates. A changed file applies to new connections."),
    password("ssl.truststore.password").per_broker()
        .works("Password of the file in ssl.truststore.location."),
    string("ssl.truststore.type").default("JKS").per_broker()
        .idle(FORMAT_DETECTED, "Format of the file in ssl.truststore.location."),
];
