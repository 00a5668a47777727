// The manual's HTTP recipes with net/http. Prints one line for each result.
package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

type text struct{ Text string }

type result struct {
	Detail     string
	Partitions json.RawMessage
	Offsets    json.RawMessage
	Items      []struct {
		ID, Token int64
		Key, Body text
		Headers   []any
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func asJSON(value any) io.Reader { return bytes.NewReader(must(json.Marshal(value))) }

func call(method, path string, query url.Values, body io.Reader, headers ...string) (parsed result) {
	request := must(http.NewRequest(method, os.Args[1]+path+"?"+query.Encode(), body))
	for at := 0; at < len(headers); at += 2 {
		request.Header.Set(headers[at], headers[at+1])
	}
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	json.Unmarshal(must(io.ReadAll(response.Body)), &parsed)
	if response.StatusCode >= 400 {
		fmt.Println(response.StatusCode, strings.Split(parsed.Detail, ":")[0])
	}
	return parsed
}

func main() {
	topic := struct {
		Name       string            `json:"name"`
		Partitions *int              `json:"partitions"`
		Settings   map[string]string `json:"settings"`
	}{Name: "go"}
	fmt.Println(string(call("POST", "/topics", nil, asJSON(topic)).Partitions))
	price := asJSON(map[string]int{"price": 20})
	call("POST", "/topics/go/messages", url.Values{"key": {"Müller"}, "header": {"a:1", "b:2"}}, price)
	later := url.Values{"delay": {(30 * time.Minute).String()}}
	call("POST", "/topics/go/messages", later, strings.NewReader("check payment"))
	since := time.Now().Add(-time.Hour).Format(time.RFC3339Nano)
	found := call("GET", "/topics/go/messages", url.Values{"json": {"price=20"}, "since": {since}}, nil).Items
	fmt.Println(found[0].Key.Text, len(found[0].Headers))

	form := strings.NewReader(url.Values{"topic": {"go"}, "wait": {"5s"}}.Encode())
	batch := call("POST", "/groups/go/read", nil, form, "Content-Type", "application/x-www-form-urlencoded")
	call("PUT", "/groups/go/offsets", nil, asJSON(map[string]any{"offsets": batch.Offsets}))
	var partitions []struct{ Committed int }
	json.Unmarshal(call("GET", "/groups/go", nil, nil).Partitions, &partitions)
	fmt.Println(partitions[0].Committed)

	for _, expect := range []string{"100-continue", "100-Continue"} {
		// A reader of unknown length makes a chunked body.
		body := io.MultiReader(strings.NewReader("anna@"), strings.NewReader("example.com"))
		call("POST", "/tubes/go/jobs", nil, body, "Idempotency-Key", "a", "Expect", expect)
	}
	jobs := call("POST", "/tubes/go/reserve", url.Values{"wait": {"30s"}, "limit": {"9"}}, asJSON(nil)).Items
	fmt.Println(len(jobs), jobs[0].Body.Text)
	call("POST", fmt.Sprintf("/jobs/%d/finish", jobs[0].ID), url.Values{"token": {fmt.Sprint(jobs[0].Token)}}, nil)

	var zipped, parts bytes.Buffer
	gzip.NewWriter(&zipped).Close()
	call("POST", "/tubes/go/jobs", nil, &zipped, "Content-Encoding", "gzip")
	writer := multipart.NewWriter(&parts)
	writer.Close()
	call("POST", "/tubes/go/jobs", nil, &parts, "Content-Type", writer.FormDataContentType())
	call("POST", "/tubes/go/jobs", url.Values{"delay": {"60"}}, nil)
}
