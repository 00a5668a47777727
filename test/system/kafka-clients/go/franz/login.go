package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"ringmq.test/clients/lines"
)

// newClient adds TLS and the login to the options, if the test has set one.
func newClient(options ...kgo.Opt) (*kgo.Client, error) {
	login, tlsConfig := lines.ReadLogin()
	if login == nil {
		return kgo.NewClient(options...)
	}
	options = append(options, kgo.DialTLSConfig(tlsConfig))
	switch login.Mechanism {
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(scram.Auth{User: login.Username, Pass: login.Password}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: login.Username, Pass: login.Password}.AsSha512Mechanism()))
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: login.Username, Pass: login.Password}.AsMechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: login.Token}.AsMechanism()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	// Produce would retry a rejected login without a limit.
	return client, client.Ping(context.Background())
}
