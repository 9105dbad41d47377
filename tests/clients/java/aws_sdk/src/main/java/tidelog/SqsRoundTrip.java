package tidelog;

import java.util.Map;
import software.amazon.awssdk.core.SdkBytes;
import software.amazon.awssdk.services.sqs.SqsClient;
import software.amazon.awssdk.services.sqs.model.MessageAttributeValue;
import software.amazon.awssdk.services.sqs.model.QueueDoesNotExistException;

/** Sends and receives with the SDK for Java, which compares the checksums of bodies and attributes. */
public class SqsRoundTrip {
    public static void main(String[] arguments) {
        try (SqsClient sqs = SqsClient.create()) {
            var url = sqs.createQueue(it -> it.queueName("java")).queueUrl();
            var bytes = SdkBytes.fromByteArray(new byte[] {0, -1});
            var attributes = Map.of(
                    "price", MessageAttributeValue.builder().dataType("Number.java.lang.Double").stringValue("19.99").build(),
                    "Größe", MessageAttributeValue.builder().dataType("Binary").binaryValue(bytes).build());
            sqs.sendMessage(it -> it.queueUrl(url).messageBody("ü\r\n😀").messageAttributes(attributes));
            var message = sqs.receiveMessage(it -> it.queueUrl(url).messageAttributeNames("All")).messages().get(0);
            if (!message.body().equals("ü\r\n😀") || !message.messageAttributes().equals(attributes)) {
                throw new AssertionError(message);
            }
            sqs.deleteMessage(it -> it.queueUrl(url).receiptHandle(message.receiptHandle()));
            try {
                sqs.getQueueUrl(it -> it.queueName("missing"));
            } catch (QueueDoesNotExistException expected) {
                System.out.println("done");
            }
        }
    }
}
