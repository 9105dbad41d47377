//! The Kafka Streams group messages (KIP-1071). Fields are in wire order. `= 1..` marks a
//! field that exists from version 1.

use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::StrBytes;

use crate::flexible::{Field, flexible_apis, structures};

flexible_apis! {
    StreamsGroupHeartbeat StreamsGroupHeartbeatRequest StreamsGroupHeartbeatResponse;
    StreamsGroupDescribe StreamsGroupDescribeRequest StreamsGroupDescribeResponse;
    StreamsGroupTopologyDescriptionUpdate StreamsGroupTopologyDescriptionUpdateRequest StreamsGroupTopologyDescriptionUpdateResponse;
}

impl TopologyDescription {
    /// Encodes the description. The group's coordinator keeps it in memory in this form.
    pub fn to_bytes(&self) -> Bytes {
        let mut out = BytesMut::new();
        self.write(&mut out, 0);
        out.freeze()
    }

    /// Decodes what [`TopologyDescription::to_bytes`] has encoded, or returns `None` for other bytes.
    pub fn from_bytes(mut bytes: Bytes) -> Option<Self> {
        Field::read(&mut bytes, 0).ok()
    }
}

impl Topology {
    /// Returns the names of all topics, possibly with duplicates.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.subtopologies.iter().flat_map(|subtopology| {
            let internal = subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics);
            let external = subtopology.source_topics.iter().chain(&subtopology.repartition_sink_topics);
            external.chain(internal.map(|topic| &topic.name)).map(StrBytes::as_str)
        })
    }
}

impl DescribedTopology {
    /// Returns the names of all topics, possibly with duplicates.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.subtopologies.iter().flatten().flat_map(|subtopology| {
            let internal = subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics);
            let external = subtopology.source_topics.iter().chain(&subtopology.repartition_sink_topics);
            external.chain(internal.map(|topic| &topic.name)).map(StrBytes::as_str)
        })
    }
}

structures! {
    /// A member of a streams group joins, stays, reports its tasks, or leaves.
    StreamsGroupHeartbeatRequest {
        group_id: StrBytes,
        member_id: StrBytes,
        member_epoch: i32,
        endpoint_information_epoch: i32,
        instance_id: Option<StrBytes>,
        rack_id: Option<StrBytes>,
        rebalance_timeout_ms: i32,
        topology: Option<Topology>,
        active_tasks: Option<Vec<TaskIds>>,
        standby_tasks: Option<Vec<TaskIds>>,
        warmup_tasks: Option<Vec<TaskIds>>,
        process_id: Option<StrBytes>,
        user_endpoint: Option<Endpoint>,
        client_tags: Option<Vec<KeyValue>>,
        task_offsets: Option<Vec<TaskOffset>>,
        task_end_offsets: Option<Vec<TaskOffset>>,
        shutdown_application: bool,
    }

    /// The topology of an application, as a member sends it.
    Topology {
        epoch: i32,
        subtopologies: Vec<Subtopology>,
    }

    /// A part of a [`Topology`] whose tasks are independent of those of other parts.
    Subtopology {
        subtopology_id: StrBytes,
        source_topics: Vec<StrBytes>,
        source_topic_regex: Vec<StrBytes>,
        state_changelog_topics: Vec<TopicInfo>,
        repartition_sink_topics: Vec<StrBytes>,
        repartition_source_topics: Vec<TopicInfo>,
        copartition_groups: Vec<CopartitionGroup>,
    }

    /// Topics that must have the same number of partitions, by their positions in the lists of the [`Subtopology`].
    CopartitionGroup {
        source_topics: Vec<i16>,
        source_topic_regex: Vec<i16>,
        repartition_source_topics: Vec<i16>,
    }

    /// An internal topic of an application.
    TopicInfo {
        name: StrBytes,
        partitions: i32,
        replication_factor: i16,
        topic_configs: Vec<KeyValue>,
    }

    /// A setting or a tag.
    KeyValue {
        key: StrBytes,
        value: StrBytes,
    }

    /// Tasks of one subtopology.
    TaskIds {
        subtopology_id: StrBytes,
        partitions: Vec<i32>,
    }

    /// The address at which an application answers queries.
    Endpoint {
        host: StrBytes,
        port: u16,
    }

    /// A member's position in the changelogs of a task.
    TaskOffset {
        subtopology_id: StrBytes,
        partition: i32,
        offset: i64,
    }

    /// The reply to a [`StreamsGroupHeartbeatRequest`].
    StreamsGroupHeartbeatResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
        member_id: StrBytes,
        member_epoch: i32,
        heartbeat_interval_ms: i32,
        acceptable_recovery_lag_legacy: i32 = 0..=0,
        task_offset_interval_ms: i32,
        acceptable_recovery_lag: i64 = 1..,
        status: Option<Vec<Status>>,
        active_tasks: Option<Vec<TaskIds>>,
        standby_tasks: Option<Vec<TaskIds>>,
        warmup_tasks: Option<Vec<TaskIds>>,
        topology_description_required: bool = 1..,
        endpoint_information_epoch: i32,
        partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>>,
    }

    /// Something that a member must know about its group.
    Status {
        status_code: i8,
        status_detail: StrBytes,
    }

    /// The partitions whose tasks a member runs.
    EndpointToPartitions {
        user_endpoint: Endpoint,
        active_partitions: Vec<TopicPartition>,
        standby_partitions: Vec<TopicPartition>,
    }

    /// Partitions of one topic.
    TopicPartition {
        topic: StrBytes,
        partitions: Vec<i32>,
    }

    /// Asks for descriptions of streams groups.
    StreamsGroupDescribeRequest {
        group_ids: Vec<StrBytes>,
        include_authorized_operations: bool,
        include_topology_description: bool = 1..,
    }

    /// Describes streams groups.
    StreamsGroupDescribeResponse {
        throttle_time_ms: i32,
        groups: Vec<DescribedGroup>,
    }

    /// A group of a [`StreamsGroupDescribeResponse`].
    DescribedGroup {
        error_code: i16,
        error_message: Option<StrBytes>,
        group_id: StrBytes,
        group_state: StrBytes,
        group_epoch: i32,
        assignment_epoch: i32,
        topology: Option<DescribedTopology>,
        members: Vec<Member>,
        authorized_operations: i32,
        topology_description: Option<TopologyDescription> = 1..,
        topology_description_status: i8 = 1..,
        assignor_name: Option<StrBytes> = 1..,
    }

    /// The topology of a [`DescribedGroup`].
    DescribedTopology {
        epoch: i32,
        subtopologies: Option<Vec<DescribedSubtopology>>,
    }

    /// A part of a [`DescribedTopology`].
    DescribedSubtopology {
        subtopology_id: StrBytes,
        source_topics: Vec<StrBytes>,
        repartition_sink_topics: Vec<StrBytes>,
        state_changelog_topics: Vec<TopicInfo>,
        repartition_source_topics: Vec<TopicInfo>,
    }

    /// A member of a [`DescribedGroup`].
    Member {
        member_id: StrBytes,
        member_epoch: i32,
        instance_id: Option<StrBytes>,
        rack_id: Option<StrBytes>,
        client_id: StrBytes,
        client_host: StrBytes,
        topology_epoch: i32,
        process_id: StrBytes,
        user_endpoint: Option<Endpoint>,
        client_tags: Vec<KeyValue>,
        task_offsets: Vec<TaskOffset>,
        task_end_offsets: Vec<TaskOffset>,
        assignment: Assignment,
        target_assignment: Assignment,
        is_classic: bool,
    }

    /// The tasks of a [`Member`].
    Assignment {
        active_tasks: Vec<TaskIds>,
        standby_tasks: Vec<TaskIds>,
        warmup_tasks: Vec<TaskIds>,
    }

    /// Stores the description of an application's topology (KIP-1331).
    StreamsGroupTopologyDescriptionUpdateRequest {
        group_id: StrBytes,
        member_id: StrBytes,
        topology_epoch: i32,
        topology_description: TopologyDescription,
    }

    /// The reply to a [`StreamsGroupTopologyDescriptionUpdateRequest`].
    StreamsGroupTopologyDescriptionUpdateResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
    }

    /// The nodes of a topology.
    TopologyDescription {
        subtopologies: Vec<SubtopologyDescription>,
        global_stores: Vec<GlobalStoreDescription>,
    }

    /// The nodes of a subtopology.
    SubtopologyDescription {
        subtopology_id: StrBytes,
        nodes: Vec<NodeDescription>,
    }

    /// A node of a topology: a source, a processor or a sink.
    NodeDescription {
        name: StrBytes,
        node_type: i8,
        source_topics: Vec<StrBytes>,
        sink_topic: Option<StrBytes>,
        stores: Vec<StrBytes>,
        successors: Vec<StrBytes>,
    }

    /// The nodes that fill a global store.
    GlobalStoreDescription {
        source: NodeDescription,
        processor: NodeDescription,
    }
}
