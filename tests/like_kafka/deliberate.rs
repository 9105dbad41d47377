//! Deliberate differences between Tidelog and Kafka. `docs/compatibility.md` tells users the same, in the same words.

/// A deliberate difference.
pub(crate) struct DeliberateDifference {
    /// The scenario, as `file::function`.
    pub(crate) scenario: &'static str,
    /// Each difference of the scenario must contain one of these texts.
    shows: &'static [&'static str],
    pub(crate) reason: &'static str,
}

pub(crate) const DELIBERATE: &[DeliberateDifference] = &[
    DeliberateDifference {
        scenario: "produce::lz4_blocks_that_depend_on_one_another_are_rejected",
        shows: &["error_code: -1 |  error_code: 87"],
        reason: "Dependent LZ4 blocks are rejected with INVALID_RECORD and the reason, where Kafka fails with \
              UNKNOWN_SERVER_ERROR.",
    },
    DeliberateDifference {
        scenario: "produce::a_batch_that_contradicts_itself_is_rejected",
        shows: &["error_message: "],
        reason: "Error messages are Tidelog's own, and are also present where Kafka has none. Where clients are known \
              to parse an error's text, Tidelog keeps Kafka's wording.",
    },
    DeliberateDifference {
        scenario: "fetch_sessions::a_topic_made_anew_is_another_to_a_session",
        shows: &["error_code: 3 |  error_code: 100", "error_code: 103"],
        reason: "A fetch session identifies a topic only by its id, so a deleted topic gets UNKNOWN_TOPIC_ID. Kafka \
              returns UNKNOWN_TOPIC_OR_PARTITION, or INCONSISTENT_TOPIC_ID once another topic has the name.",
    },
    DeliberateDifference {
        scenario: "create_topics::counts_that_cannot_be_are_rejected",
        shows: &["log directories cordoned"],
        reason: "A broker has one data directory, which cannot be cordoned.",
    },
    DeliberateDifference {
        scenario: "streams_group_heartbeat::an_application_gets_its_topics_and_its_tasks",
        shows: &["topology_description_required: false |  topology_description_required: true"],
        reason: "Describing a streams group's topology needs no plug-in. The coordinator requests the description from \
              the members, and keeps it in memory.",
    },
];

impl DeliberateDifference {
    pub(crate) fn covers(&self, scenario: &str, difference: &str) -> bool {
        self.scenario == scenario && self.shows.iter().any(|shown| difference.contains(shown))
    }
}

#[test]
fn the_documentation_gives_each_reason() {
    let page = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/compatibility.md");
    let page = std::fs::read_to_string(page).unwrap();
    let words = page.split_whitespace().collect::<Vec<_>>().join(" ");
    for DeliberateDifference { scenario, reason, .. } in DELIBERATE {
        assert!(words.contains(reason), "docs/compatibility.md does not say what {scenario} shows: {reason}");
    }
}
