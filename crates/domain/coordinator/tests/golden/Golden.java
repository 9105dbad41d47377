// Prints the golden bytes of records.txt: one line a record, its name and its bytes in hex, made by Kafka's own classes.
//
// With the jars of org.apache.kafka:kafka-group-coordinator:4.4.0, kafka-share-coordinator, kafka-transaction-coordinator and
// their dependencies in lib/ (`mvn package` in tests/kafka puts them into target/tools/kafka/lib):
//
//     java -cp 'lib/*' Golden.java > records.txt

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Subscription;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.coordinator.group.generated.*;
import org.apache.kafka.coordinator.share.generated.*;
import org.apache.kafka.coordinator.transaction.generated.*;

public class Golden {
    public static void main(String[] args) {
        // A key's leading version is its kind.
        key("key-0-offset", 0, new LegacyOffsetCommitKey().setGroup("orders").setTopic("in.voices").setPartition(7));
        key("key-1-offset", 1, new OffsetCommitKey().setGroup("orders").setTopic("in.voices").setPartition(7));
        key("key-2-group", 2, new GroupMetadataKey().setGroup("größe"));
        key("key-3-consumer-group", 3, new ConsumerGroupMetadataKey().setGroupId("orders"));
        key("key-5-member", 5, new ConsumerGroupMemberMetadataKey().setGroupId("orders").setMemberId("a"));
        key("key-6-target", 6, new ConsumerGroupTargetAssignmentMetadataKey().setGroupId("orders"));
        key("key-7-target", 7, new ConsumerGroupTargetAssignmentMemberKey().setGroupId("orders").setMemberId("a"));
        key("key-8-current", 8, new ConsumerGroupCurrentMemberAssignmentKey().setGroupId("orders").setMemberId("a"));
        key("key-16-pattern", 16,
            new ConsumerGroupRegularExpressionKey().setGroupId("orders").setRegularExpression("in.*"));
        consumerGroup();
        shareGroup();
        streamsGroup();
        transaction();

        for (short version = 0; version <= 4; version++) {
            value("offset-" + version, version, offset());
            value("group-" + version, version, group());
            value("empty-group-" + version, version, emptyGroup());
        }
        value("offset-4-topic-id", (short) 4, offset().setTopicId(new Uuid(0x0102030405060708L, 0x090a0b0c0d0e0f10L)));
        OffsetCommitValue later = offset().setTopicId(new Uuid(1, 2));
        later.unknownTaggedFields().add(new RawTaggedField(9, new byte[] {1, 2, 3}));
        value("offset-4-later-field", (short) 4, later);
        GroupMetadataValue laterGroup = group();
        laterGroup.unknownTaggedFields().add(new RawTaggedField(5, new byte[] {42}));
        laterGroup.members().get(0).unknownTaggedFields().add(new RawTaggedField(6, new byte[0]));
        value("group-4-later-field", (short) 4, laterGroup);

        Subscription subscription = new Subscription(
            List.of("in.voices", "out"), ByteBuffer.wrap(new byte[] {9}), List.of(new TopicPartition("out", 3)));
        for (short version = 0; version <= 3; version++) {
            line("subscription-" + version, ConsumerProtocol.serializeSubscription(subscription, version));
        }
    }

    static void transaction() {
        key("transaction-key", 0, new TransactionLogKey().setTransactionalId("shop"));
        var partitions = new TransactionLogValue.PartitionsSchema().setTopic("in.voices").setPartitionIds(List.of(0, 7));
        for (short version = 0; version <= 1; version++) {
            var value = new TransactionLogValue().setProducerId(4_000_000_000L).setProducerEpoch((short) 3)
                .setTransactionTimeoutMs(60_000).setTransactionStatus((byte) 2).setTransactionPartitions(List.of(partitions))
                .setTransactionLastUpdateTimestampMs(1_700_000_000_456L).setTransactionStartTimestampMs(1_700_000_000_123L);
            if (version > 0) {
                value.setPreviousProducerId(7).setNextProducerId(9).setClientTransactionVersion((short) 2);
            }
            value("transaction-" + version, version, value);
        }
        value("transaction-empty", (short) 1, new TransactionLogValue().setProducerId(5).setProducerEpoch((short) 0)
            .setTransactionTimeoutMs(60_000).setTransactionStatus((byte) 0).setTransactionPartitions(null)
            .setTransactionLastUpdateTimestampMs(1_700_000_000_456L).setTransactionStartTimestampMs(-1));
    }

    static void consumerGroup() {
        short version = 0;
        Uuid first = new Uuid(0x0102030405060708L, 0x090a0b0c0d0e0f10L);
        Uuid second = new Uuid(0x1102030405060708L, 0x090a0b0c0d0e0f10L);
        value("consumer-group", version, new ConsumerGroupMetadataValue().setEpoch(7).setMetadataHash(-5));
        value("consumer-target-epoch", version, new ConsumerGroupTargetAssignmentMetadataValue().setAssignmentEpoch(6)
            .setAssignmentTimestamp(1_700_000_000_123L));
        var member = new ConsumerGroupMemberMetadataValue().setInstanceId("one").setRackId(null).setClientId("app")
            .setClientHost("/127.0.0.1").setSubscribedTopicNames(List.of("in.voices", "out")).setSubscribedTopicRegex("in.*")
            .setRebalanceTimeoutMs(300_000).setServerAssignor("range");
        value("consumer-member", version, member);
        var protocol = new ConsumerGroupMemberMetadataValue.ClassicProtocol().setName("range").setMetadata(new byte[] {1, 2, 3});
        value("consumer-member-classic", version, member.setInstanceId(null).setRackId("r").setSubscribedTopicRegex(null)
            .setServerAssignor(null).setClassicMemberMetadata(new ConsumerGroupMemberMetadataValue.ClassicMemberMetadata()
                .setSessionTimeoutMs(45_000).setSupportedProtocols(List.of(protocol))));
        value("consumer-target", version, new ConsumerGroupTargetAssignmentMemberValue().setTopicPartitions(List.of(
            new ConsumerGroupTargetAssignmentMemberValue.TopicPartition().setTopicId(first).setPartitions(List.of(0, 1, 5)),
            new ConsumerGroupTargetAssignmentMemberValue.TopicPartition().setTopicId(second).setPartitions(List.of(2)))));
        var assigned = new ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions().setTopicId(first)
            .setPartitions(List.of(0, 1));
        var current = new ConsumerGroupCurrentMemberAssignmentValue().setMemberEpoch(6).setPreviousMemberEpoch(5)
            .setState((byte) 1).setAssignedPartitions(List.of(assigned));
        value("consumer-current-before-4-3", version, current);
        assigned.setAssignmentEpochs(List.of(3, 4));
        value("consumer-current", version, current.setPartitionsPendingRevocation(List.of(
            new ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions().setTopicId(second).setPartitions(List.of(2))
                .setAssignmentEpochs(List.of(2)))));
        value("consumer-pattern", version, new ConsumerGroupRegularExpressionValue().setTopics(List.of("in.voices"))
            .setVersion(9).setTimestamp(1_700_000_000_123L));
    }

    static void shareGroup() {
        short version = 0;
        Uuid topic = new Uuid(0x0102030405060708L, 0x090a0b0c0d0e0f10L);
        key("key-10-share-member", 10, new ShareGroupMemberMetadataKey().setGroupId("orders").setMemberId("a"));
        key("key-11-share-group", 11, new ShareGroupMetadataKey().setGroupId("orders"));
        key("key-12-share-target", 12, new ShareGroupTargetAssignmentMetadataKey().setGroupId("orders"));
        key("key-13-share-target", 13, new ShareGroupTargetAssignmentMemberKey().setGroupId("orders").setMemberId("a"));
        key("key-14-share-current", 14, new ShareGroupCurrentMemberAssignmentKey().setGroupId("orders").setMemberId("a"));
        value("share-group", version, new ShareGroupMetadataValue().setEpoch(7).setMetadataHash(-5));
        value("share-member", version, new ShareGroupMemberMetadataValue().setRackId("r").setClientId("app")
            .setClientHost("/127.0.0.1").setSubscribedTopicNames(List.of("in.voices", "out")));
        value("share-current", version, new ShareGroupCurrentMemberAssignmentValue().setMemberEpoch(6)
            .setPreviousMemberEpoch(5).setState((byte) 0).setAssignedPartitions(List.of(
                new ShareGroupCurrentMemberAssignmentValue.TopicPartitions().setTopicId(topic).setPartitions(List.of(0, 1)))));
        key("share-state-key", 0, new ShareSnapshotKey().setGroupId("orders").setTopicId(topic).setPartition(3));
        value("share-state", version, new ShareSnapshotValue().setSnapshotEpoch(4).setStateEpoch(2).setLeaderEpoch(9)
            .setStartOffset(100).setCreateTimestamp(1_700_000_000_123L).setWriteTimestamp(1_700_000_000_456L)
            .setDeliveryCompleteCount(5).setStateBatches(List.of(
                new ShareSnapshotValue.StateBatch().setFirstOffset(100).setLastOffset(100).setDeliveryState((byte) 0)
                    .setDeliveryCount((short) 2),
                new ShareSnapshotValue.StateBatch().setFirstOffset(101).setLastOffset(105).setDeliveryState((byte) 2)
                    .setDeliveryCount((short) 1))));
        value("share-leader", version, new ShareUpdateValue().setSnapshotEpoch(4).setLeaderEpoch(9).setStartOffset(-1));
    }

    static void streamsGroup() {
        short version = 0;
        key("key-17-streams-group", 17, new StreamsGroupMetadataKey().setGroupId("orders"));
        key("key-19-streams-member", 19, new StreamsGroupMemberMetadataKey().setGroupId("orders").setMemberId("a"));
        key("key-20-streams-target", 20, new StreamsGroupTargetAssignmentMetadataKey().setGroupId("orders"));
        key("key-21-streams-target", 21, new StreamsGroupTargetAssignmentMemberKey().setGroupId("orders").setMemberId("a"));
        key("key-22-streams-current", 22,
            new StreamsGroupCurrentMemberAssignmentKey().setGroupId("orders").setMemberId("a"));
        key("key-23-streams-topology", 23, new StreamsGroupTopologyKey().setGroupId("orders"));
        value("streams-group", version, new StreamsGroupMetadataValue().setEpoch(7).setMetadataHash(-5)
            .setValidatedTopologyEpoch(2).setLastAssignmentConfigs(List.of(
                new StreamsGroupMetadataValue.LastAssignmentConfig().setKey("num.standby.replicas").setValue("1"))));
        value("streams-member", version, new StreamsGroupMemberMetadataValue().setInstanceId("one").setRackId("r")
            .setClientId("app").setClientHost("/127.0.0.1").setRebalanceTimeoutMs(300_000).setTopologyEpoch(2)
            .setProcessId("p").setUserEndpoint(new StreamsGroupMemberMetadataValue.Endpoint().setHost("h").setPort(65_000))
            .setClientTags(List.of(new StreamsGroupMemberMetadataValue.KeyValue().setKey("zone").setValue("z"))));
        value("streams-target", version, new StreamsGroupTargetAssignmentMemberValue()
            .setActiveTasks(List.of(new StreamsGroupTargetAssignmentMemberValue.TaskIds().setSubtopologyId("0")
                .setPartitions(List.of(0, 1))))
            .setStandbyTasks(List.of(new StreamsGroupTargetAssignmentMemberValue.TaskIds().setSubtopologyId("1")
                .setPartitions(List.of(2)))).setWarmupTasks(List.of()));
        var active = new StreamsGroupCurrentMemberAssignmentValue.TaskIds().setSubtopologyId("0").setPartitions(List.of(0, 1))
            .setAssignmentEpochs(List.of(3, 4));
        var standby = new StreamsGroupCurrentMemberAssignmentValue.TaskIds().setSubtopologyId("1").setPartitions(List.of(2));
        var revoking = new StreamsGroupCurrentMemberAssignmentValue.TaskIds().setSubtopologyId("0").setPartitions(List.of(5))
            .setAssignmentEpochs(List.of(2));
        value("streams-current", version, new StreamsGroupCurrentMemberAssignmentValue().setMemberEpoch(6)
            .setPreviousMemberEpoch(5).setState((byte) 1).setActiveTasks(List.of(active)).setStandbyTasks(List.of(standby))
            .setWarmupTasks(List.of()).setActiveTasksPendingRevocation(List.of(revoking))
            .setStandbyTasksPendingRevocation(List.of()).setWarmupTasksPendingRevocation(List.of()));
        var changelog = new StreamsGroupTopologyValue.TopicInfo().setName("counts").setReplicationFactor((short) 3)
            .setTopicConfigs(List.of(new StreamsGroupTopologyValue.TopicConfig().setKey("cleanup.policy").setValue("compact")));
        value("streams-topology", version, new StreamsGroupTopologyValue().setEpoch(2).setSubtopologies(List.of(
            new StreamsGroupTopologyValue.Subtopology().setSubtopologyId("0").setSourceTopics(List.of("in.voices", "out"))
                .setSourceTopicRegex(List.of()).setStateChangelogTopics(List.of(changelog))
                .setRepartitionSinkTopics(List.of("words")).setRepartitionSourceTopics(List.of(
                    new StreamsGroupTopologyValue.TopicInfo().setName("again").setPartitions(4).setTopicConfigs(List.of())))
                .setCopartitionGroups(List.of(new StreamsGroupTopologyValue.CopartitionGroup()
                    .setSourceTopics(List.of((short) 0)).setSourceTopicRegex(List.of())
                    .setRepartitionSourceTopics(List.of((short) 0)))))));
    }

    static OffsetCommitValue offset() {
        return new OffsetCommitValue().setOffset(4_000_000_000L).setLeaderEpoch(12).setMetadata("so far ✓")
            .setCommitTimestamp(1_700_000_000_123L).setExpireTimestamp(1_700_000_600_000L);
    }

    static GroupMetadataValue group() {
        return new GroupMetadataValue().setProtocolType("consumer").setGeneration(5).setProtocol("range").setLeader("a-1")
            .setCurrentStateTimestamp(1_700_000_000_456L)
            .setMembers(List.of(
                member("a-1", null, new byte[] {1, 2}, new byte[] {3}),
                member("b-2", "instance", new byte[0], new byte[300])));
    }

    static GroupMetadataValue.MemberMetadata member(String id, String instance, byte[] subscription, byte[] assignment) {
        return new GroupMetadataValue.MemberMetadata().setMemberId(id).setGroupInstanceId(instance).setClientId("app")
            .setClientHost("/127.0.0.1").setRebalanceTimeout(300_000).setSessionTimeout(45_000)
            .setSubscription(subscription).setAssignment(assignment);
    }

    static GroupMetadataValue emptyGroup() {
        return new GroupMetadataValue().setProtocolType("").setGeneration(0).setProtocol(null).setLeader(null)
            .setCurrentStateTimestamp(1_700_000_000_456L).setMembers(List.of());
    }

    static void key(String name, int kind, Message key) {
        // Since Kafka 4.1 the keys' own schema version is always 0 and the kind is written in its place.
        ByteBuffer body = MessageUtil.toByteBufferAccessor(key, (short) 0).buffer();
        ByteBuffer all = ByteBuffer.allocate(2 + body.remaining());
        line(name, all.putShort((short) kind).put(body).flip());
    }

    static void value(String name, short version, Message value) {
        line(name, MessageUtil.toVersionPrefixedByteBuffer(version, value));
    }

    static void line(String name, ByteBuffer bytes) {
        byte[] copy = new byte[bytes.remaining()];
        bytes.duplicate().get(copy);
        String text = name + " " + HexFormat.of().formatHex(copy) + "\n";
        System.out.write(text.getBytes(StandardCharsets.UTF_8), 0, text.length());
        System.out.flush();
    }
}
