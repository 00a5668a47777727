package main

import (
	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
	"ringmq.test/clients/lines"
)

// addLogin sets TLS and the login, if the test has set one.
func addLogin(config *sarama.Config) {
	login, tlsConfig := lines.ReadLogin()
	if login == nil {
		return
	}
	config.Net.TLS.Enable, config.Net.TLS.Config = true, tlsConfig
	if login.Mechanism == "certificate" {
		return
	}
	sasl := &config.Net.SASL
	sasl.Enable, sasl.Mechanism = true, sarama.SASLMechanism(login.Mechanism)
	sasl.User, sasl.Password = login.Username, login.Password
	switch sasl.Mechanism {
	case sarama.SASLTypeSCRAMSHA256:
		sasl.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{hash: scram.SHA256} }
	case sarama.SASLTypeSCRAMSHA512:
		sasl.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{hash: scram.SHA512} }
	case sarama.SASLTypeOAuth:
		sasl.TokenProvider = fixedToken(login.Token)
	}
}

// sarama leaves SCRAM itself to another library.
type scramClient struct {
	hash scram.HashGeneratorFcn
	*scram.ClientConversation
}

func (c *scramClient) Begin(user, password, authorizationID string) error {
	client, err := c.hash.NewClient(user, password, authorizationID)
	if err == nil {
		c.ClientConversation = client.NewConversation()
	}
	return err
}

type fixedToken string

func (token fixedToken) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(token)}, nil
}
