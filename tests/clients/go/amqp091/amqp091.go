// Package amqp091 names the package whose tests are run, and what they import, so that go.mod has both.
package amqp091

import (
	_ "github.com/rabbitmq/amqp091-go"
	_ "go.uber.org/goleak"
)
