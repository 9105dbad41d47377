package main

import (
	"context"
	"crypto/tls"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tidelog-tests/check"
)

// secure writes and reads a record as a user who logs in, with the settings of docs/security.md.
func secure(ctx context.Context) {
	authority := check.Authority()
	user := scram.Auth{User: os.Getenv("TIDELOG_USER"), Pass: os.Getenv("TIDELOG_PASSWORD")}
	settings := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Getenv("TIDELOG_BOOTSTRAP"), ",")...),
		kgo.DialTLSConfig(&tls.Config{RootCAs: authority}),
		kgo.SASL(user.AsSha512Mechanism()),
	}
	start := kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())
	client := check.Must(kgo.NewClient(append(settings, kgo.ConsumerGroup("shop"), kgo.ConsumeTopics("orders"), start)...))
	defer client.Close()
	check.OK(client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("two coffees")}).FirstErr())
	check.Equal(values(take(ctx, client, 1)), []string{"two coffees"})
}
