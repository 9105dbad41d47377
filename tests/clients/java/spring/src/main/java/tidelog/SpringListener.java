package tidelog;

import java.net.URI;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.springframework.amqp.AmqpRejectAndDontRequeueException;
import org.springframework.amqp.core.AnonymousQueue;
import org.springframework.amqp.core.BindingBuilder;
import org.springframework.amqp.core.CustomExchange;
import org.springframework.amqp.core.Declarables;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.core.Queue;
import org.springframework.amqp.core.QueueBuilder;
import org.springframework.amqp.rabbit.annotation.EnableRabbit;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.config.SimpleRabbitListenerContainerFactory;
import org.springframework.amqp.rabbit.connection.CachingConnectionFactory;
import org.springframework.amqp.rabbit.connection.ConnectionFactory;
import org.springframework.amqp.rabbit.core.RabbitAdmin;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;

/** A Spring AMQP application: listeners on transacted channels, a reply, a dead letter and a delayed message. */
@EnableRabbit
public class SpringListener {
    private static final BlockingQueue<Message> SEEN = new LinkedBlockingQueue<>();

    @Bean
    CachingConnectionFactory connections() {
        return new CachingConnectionFactory(URI.create(System.getenv("AMQP_URL").replace("//", "//guest:guest@")));
    }

    @Bean
    RabbitAdmin admin(ConnectionFactory connections) {
        return new RabbitAdmin(connections);
    }

    @Bean
    SimpleRabbitListenerContainerFactory rabbitListenerContainerFactory(ConnectionFactory connections) {
        var factory = new SimpleRabbitListenerContainerFactory();
        factory.setConnectionFactory(connections);
        factory.setChannelTransacted(true);
        return factory;
    }

    @Bean
    Queue reminders() {
        return new AnonymousQueue();
    }

    @Bean
    Declarables definitions(Queue reminders) {
        var later = new CustomExchange("later", "x-delayed-message", true, false, Map.of("x-delayed-type", "direct"));
        var orders = QueueBuilder.durable("orders").deadLetterExchange("").deadLetterRoutingKey("failed").build();
        return new Declarables(later, orders, new Queue("failed"), BindingBuilder.bind(reminders).to(later).with("r").noargs());
    }

    @RabbitListener(queues = "orders")
    public String order(String order) {
        if (order.equals("bad")) {
            throw new AmqpRejectAndDontRequeueException("not in stock");
        }
        return order.toUpperCase();
    }

    @RabbitListener(queues = {"failed", "#{reminders.name}"})
    public void note(Message message) {
        SEEN.add(message);
    }

    public static void main(String[] arguments) throws InterruptedException {
        try (var context = new AnnotationConfigApplicationContext(SpringListener.class)) {
            var template = new RabbitTemplate(context.getBean(ConnectionFactory.class));
            template.setReplyTimeout(60_000);
            expect("TEA", template.convertSendAndReceive("orders", (Object) "tea"));

            template.convertAndSend("orders", "bad");
            expect("rejected", SEEN.take().getMessageProperties().getXDeathHeader().get(0).get("reason"));

            for (long delay : new long[] {3_600_000, 100}) {
                template.convertAndSend("later", "r", "after " + delay, message -> {
                    message.getMessageProperties().setDelayLong(delay);
                    return message;
                });
            }
            expect("after 100", new String(SEEN.take().getBody()));
        }
        System.out.println("done");
    }

    private static void expect(Object expected, Object actual) {
        if (!expected.equals(actual)) {
            throw new AssertionError("expected " + expected + ", got " + actual);
        }
    }
}
