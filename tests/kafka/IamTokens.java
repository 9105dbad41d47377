import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallback;

/** Lets Kafka accept tokens in the form of Amazon MSK's, for one key and region. It does not check their signatures. */
public class IamTokens implements AuthenticateCallbackHandler {
    private static final String QUERY =
            "Action=kafka-cluster:Connect&.*&X-Amz-Credential=dummy/\\d{8}/eu-west-1/kafka-cluster/.*&User-Agent=.+";

    private record Token(String value, Set<String> scope, long lifetimeMs, String principalName, Long startTimeMs)
            implements OAuthBearerToken {}

    @Override
    public void handle(Callback[] callbacks) {
        if (callbacks[0] instanceof OAuthBearerValidatorCallback login) {
            URI url = URI.create(new String(Base64.getUrlDecoder().decode(login.tokenValue()), StandardCharsets.UTF_8));
            long now = System.currentTimeMillis();
            if (url.getHost().equals("kafka.eu-west-1.amazonaws.com") && url.getQuery().matches(QUERY)) {
                login.token(new Token(login.tokenValue(), Set.of(), now + 900_000, "role", now));
            } else {
                login.error("invalid_token", null, null);
            }
        }
    }

    @Override
    public void configure(Map<String, ?> settings, String mechanism, List<AppConfigurationEntry> entries) {}

    @Override
    public void close() {}
}
