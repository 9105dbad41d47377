//! Tests of subjects and mapping rules against Java's results.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::*;

#[test]
fn the_name_of_a_certificate_is_the_one_that_java_prints() {
    for (certificate, name) in [
        (JURGEN, r#"CN=Jürgen,OU=\ lead\ ,O=A\, B \"x\"\ ,L=Munich,ST=Bavaria,C=DE"#),
        (
            RARE,
            r#"2.5.4.12=#0c024472,2.5.4.5=#13023737,STREET=Main St,UID=u1,DC=com,DC=example,1.2.840.113549.1.9.1=#16056140622e63,CN=a"#,
        ),
        (SEVERAL, r#"O=\#x,CN=a+OU=b"#),
        (SIGNS, r#"CN=a\=b\;c\<d\>e\"f\\g\,h\#i"#),
    ] {
        assert_eq!(subject(&STANDARD.decode(certificate).unwrap()).as_deref(), Some(name));
    }
    assert_eq!(subject(b"no certificate"), None);
}

#[track_caller]
fn check(rules: &str, name: &str, user: Option<&str>) {
    assert_eq!(NameRules::parse(rules).unwrap().apply(name).as_deref(), user, "{rules}");
}

#[test]
fn the_first_rule_that_fits_a_whole_name_counts() {
    let rules = "RULE:^CN=(.*?),OU=Services.*$/$1/L, RULE:^CN=(.*?),OU=(.*?),O=(.*?),C=(.*?)$/$1@$2/L, \
                 RULE:^cn=(.*?),dc=(.*?)$/$1@$2/U, DEFAULT";
    check(rules, "CN=Shop,OU=Services,O=Example,C=DE", Some("shop"));
    check(rules, "CN=Shop,OU=Web,O=Example,C=DE", Some("shop@web"));
    check(rules, "cn=shop,dc=example", Some("SHOP@EXAMPLE"));
    check(rules, "OU=Web,O=Example,C=DE", Some("OU=Web,O=Example,C=DE"));
    check("RULE:Shop/shop/", "CN=Shop", None);
    check("", "CN=Shop", None);
}

#[test]
fn rules_stand_between_commas_and_empty_ones_are_skipped() {
    check(" ,, RULE:a/b/U  ,  DEFAULT ,", "a", Some("B"));
    check("RULE:,/RULE:,/,DEFAULT", ",", Some("RULE:,"));
    check(r"RULE:\/\(/\/\\/", "/(", Some(r"/\"));
    check(r"RULE:^CN=((\\, *|\w)+)(,.*|$)/$1/,DEFAULT", r"CN=Cook\, Ada,OU=Web", Some(r"Cook\, Ada"));
}

#[test]
fn a_group_that_does_not_exist_stays_as_it_is_written() {
    check("RULE:(a)(b)/$1@$4/", "ab", Some("a@$4"));
    check("RULE:(a)(b)/$12$0/", "ab", Some("a2ab"));
}

#[test]
fn classes_of_characters_are_those_of_java() {
    check(r"RULE:^CN=(\S+?)\s*,\s*O=.*$/$1/L", "CN=Shop,O=Ex ample", Some("shop"));
    check(r"RULE:CN=(\d+)\D*/$1/", "CN=12,O=x", Some("12"));
    check(r"RULE:CN=([\w-.]+).*/$1/", "CN=a-b.c,O=x", Some("a-b.c"));
    check(r"RULE:CN=(\w+),.*/$1/,DEFAULT", "CN=J\u{fc}rgen,O=x", Some("CN=J\u{fc}rgen,O=x"));
    check(r"RULE:CN=\b(.*)\b,.*/$1/", "CN=a.b,O=x", Some("a.b"));
    check(r"RULE:CN=\Qa.b\E,.*/z/", "CN=a.b,O=x", Some("z"));
}

#[test]
fn only_the_parts_that_match_are_replaced() {
    check("RULE:^CN=(.*?)/$1/", "CN=shop,O=Example", Some("shop,O=Example"));
    check("RULE:^CN=(.*?),.*?/$1/", "CN=shop,O=Example", Some("shopO=Example"));
    check(r"RULE:CN=(\w+).*?/$1/", "CN=shop,OU=a,CN=b", Some("shop,OU=a,b"));
    check("RULE:(.*)/x$1/", "CN=shop", Some("xCN=shopx"));
    check("RULE:^.*$/admin/", "CN=shop", Some("admin"));
    check("RULE:(a*?)/-$1/", "aa", Some("-a-a-"));
    check("RULE:x*/-/", "xx", Some("--"));
}

#[test]
fn faulty_rules_are_rejected() {
    for rules in [
        "default",
        "DEFAUL",
        "DEFAULT/L",
        "RULE:CN=(.*?)/$1",
        "rule:CN=(.*?)/$1/",
        "RULE:CN=(.*?)/$1/L/U",
        "RULE:CN=(.*?)/L",
        "RULE:CN=(.*?/$1/",
        "RULE:(?=x)/$1/",
    ] {
        assert!(NameRules::parse(rules).is_err(), "{rules}");
    }
}

// Certificates generated with OpenSSL.
const JURGEN: &str = "\
    MIICIjCCAcmgAwIBAgIUatePFe7m5iSu4Y+PreQipvGK+d0wCgYIKoZIzj0EAwIwZzELMAkGA1UEBhMCREUxEDAOBgNVBAgMB0JhdmFyaWExDzAN\
    BgNVBAcMBk11bmljaDESMBAGA1UECgwJQSwgQiAieCIgMQ8wDQYDVQQLDAYgbGVhZCAxEDAOBgNVBAMMB0rDvHJnZW4wHhcNMjYxMjIyMDEzOTQ4\
    WhcNMzYxMjE5MDEzOTQ4WjBnMQswCQYDVQQGEwJERTEQMA4GA1UECAwHQmF2YXJpYTEPMA0GA1UEBwwGTXVuaWNoMRIwEAYDVQQKDAlBLCBCICJ4\
    IiAxDzANBgNVBAsMBiBsZWFkIDEQMA4GA1UEAwwHSsO8cmdlbjBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABOR/NMkfE3EXWtFUsNTjVnhDONPo\
    I94xCh1l+iwge5Sayx8bhhRiEwdqj9u5875+KvSjSi4zEDtQEP68eIrUxQujUzBRMB0GA1UdDgQWBBQUcb13Ri6BhQlT9mx6otsRoyJLuzAfBgNV\
    HSMEGDAWgBQUcb13Ri6BhQlT9mx6otsRoyJLuzAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0cAMEQCIEuxDKJfGoPKJL4jl62/ENZorErk\
    Kc5PIIFkxQAxcH7wAiAPuGKlxE4HLBKdyCZCYCwEtHXKSGQCcT486TxkgfzdWw==";
const RARE: &str = "\
    MIICeDCCAh2gAwIBAgIUCUwYlq3nNE57TidB0vlQA/RDcqgwCgYIKoZIzj0EAwIwgZAxCjAIBgNVBAMMAWExFDASBgkqhkiG9w0BCQEWBWFAYi5j\
    MRcwFQYKCZImiZPyLGQBGRYHZXhhbXBsZTETMBEGCgmSJomT8ixkARkWA2NvbTESMBAGCgmSJomT8ixkAQEMAnUxMRAwDgYDVQQJDAdNYWluIFN0\
    MQswCQYDVQQFEwI3NzELMAkGA1UEDAwCRHIwHhcNMjYxMjIyMDEzOTQ4WhcNMzYxMjE5MDEzOTQ4WjCBkDEKMAgGA1UEAwwBYTEUMBIGCSqGSIb3\
    DQEJARYFYUBiLmMxFzAVBgoJkiaJk/IsZAEZFgdleGFtcGxlMRMwEQYKCZImiZPyLGQBGRYDY29tMRIwEAYKCZImiZPyLGQBAQwCdTExEDAOBgNV\
    BAkMB01haW4gU3QxCzAJBgNVBAUTAjc3MQswCQYDVQQMDAJEcjBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABAk8UNUmfHKzBm5oI2CTSOPtJoi5\
    3AJC1fM7k7ShyY2uzeLX7K+wnI+VKQpQWQw5MwbEROXMRXlwA+znYMX3SQijUzBRMB0GA1UdDgQWBBRf0pho7nsWdZYv2QoZ4jxxm4qANTAfBgNV\
    HSMEGDAWgBRf0pho7nsWdZYv2QoZ4jxxm4qANTAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0kAMEYCIQDMNvZqjtU57auQ3TP8MjFwM7rU\
    Czup9cFZVPzwMiOqowIhALHb2s/YJI07xrEGJOaOhCqtqr8Ie6YJhkaCL9I6o6FS";
const SEVERAL: &str = "\
    MIIBmzCCAUGgAwIBAgIUJTjVhAYX3+O7j2So1Erz2d+CNlwwCgYIKoZIzj0EAwIwIzEUMAgGA1UEAwwBYTAIBgNVBAsMAWIxCzAJBgNVBAoMAiN4\
    MB4XDTI2MTIyMjAxMzk0OFoXDTM2MTIxOTAxMzk0OFowIzEUMAgGA1UEAwwBYTAIBgNVBAsMAWIxCzAJBgNVBAoMAiN4MFkwEwYHKoZIzj0CAQYI\
    KoZIzj0DAQcDQgAEuQHmO2WjWMDfWuTqalOxaR74LvNHOQTzff78U/jAhjai+Hx3ybUIXGSl/V9AmB5ZImez8UOTjonIJs7tFUVdyqNTMFEwHQYD\
    VR0OBBYEFC+DJR9ioaZ6WbwkP/d3vn4WlGibMB8GA1UdIwQYMBaAFC+DJR9ioaZ6WbwkP/d3vn4WlGibMA8GA1UdEwEB/wQFMAMBAf8wCgYIKoZI\
    zj0EAwIDSAAwRQIhAKiCxqlcMsfGDunpt/QQ/7AD7wiaTVs9ziSE43GcZYJwAiAddvm2shznX7DrFI4mqhVgBtjb7fiDB6eXjO0MX9X1ZA==";
const SIGNS: &str = "\
    MIIBjDCCATOgAwIBAgIUIp5vPJp/u3tkfy2U5oCenmfgWoQwCgYIKoZIzj0EAwIwHDEaMBgGA1UEAwwRYT1iO2M8ZD5lImZcZyxoI2kwHhcNMjYx\
    MjIyMDEzOTU0WhcNMzYxMjE5MDEzOTU0WjAcMRowGAYDVQQDDBFhPWI7YzxkPmUiZlxnLGgjaTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABAC1\
    8KYYeZ8T3AgZEcaIH6lm51HONFAeXTj6bWhKO3Ag3U1IMGEI24zAsFcmJ8FXEKvqZHlSIyth7L9hjP9cshSjUzBRMB0GA1UdDgQWBBSMhR7uz2dA\
    QuWIMZM2pX6uhl0hnTAfBgNVHSMEGDAWgBSMhR7uz2dAQuWIMZM2pX6uhl0hnTAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0cAMEQCIDfn\
    QNVAUoQhW8gn5d4IEY9UMHKEiGvL6MmxTWDf7WF8AiBuQWUDbdnNnj6XUBehoVm0hGRy8fyaXp7jVsr/sKHm/A==";
