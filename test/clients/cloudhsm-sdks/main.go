// Calls CloudHSM with AWS's SDK. Reads lines of `ACTION JSON`, and answers each with a line of JSON.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudhsmv2"
	"github.com/aws/aws-sdk-go-v2/service/cloudhsmv2/schemas"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/transport/http/protocol/rpcv2"
)

func main() {
	client := cloudhsmv2.New(cloudhsmv2.Options{
		BaseEndpoint: &os.Args[1],
		Region:       os.Args[2],
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test"}, nil
		}),
		Retryer: aws.NopRetryer{},
	}, func(options *cloudhsmv2.Options) {
		// the default from version 1.44.0 of the module on
		options.Protocol = rpcv2.NewCBOR(schemas.BaldrApiService)
	})
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		action, input, _ := strings.Cut(lines.Text(), " ")
		if err := json.NewEncoder(os.Stdout).Encode(call(client, action, input)); err != nil {
			log.Fatal(err)
		}
	}
}

func call(client *cloudhsmv2.Client, action, text string) any {
	method := reflect.ValueOf(client).MethodByName(action)
	input := reflect.New(method.Type().In(1).Elem())
	if err := json.Unmarshal([]byte(text), input.Interface()); err != nil {
		log.Fatal(err)
	}
	results := method.Call([]reflect.Value{reflect.ValueOf(context.Background()), input})
	err, _ := results[1].Interface().(error)
	if err == nil {
		return results[0].Interface()
	}
	failure, ok := errors.AsType[smithy.APIError](err)
	if !ok {
		log.Fatal(err)
	}
	kind := fmt.Sprintf("%T", failure)
	return map[string]string{"type": kind, "code": failure.ErrorCode(), "message": failure.ErrorMessage()}
}
