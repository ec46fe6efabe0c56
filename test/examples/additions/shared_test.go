// Added to the example for Go. This test uses the installation that SHARED_* describe.
package letters

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
)

func waitFor(t *testing.T, client *kms.Client, store *string, want types.ConnectionStateType) {
	t.Helper()
	var state types.ConnectionStateType
	for range 600 {
		found, err := client.DescribeCustomKeyStores(t.Context(),
			&kms.DescribeCustomKeyStoresInput{CustomKeyStoreId: store})
		check(t, err)
		state = found.CustomKeyStores[0].ConnectionState
		if state != "CONNECTING" && state != "DISCONNECTING" {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	if state != want {
		t.Fatalf("the key store is %s, want %s", state, want)
	}
}

func TestAnObjectNeedsItsKeyStore(t *testing.T) {
	ctx := t.Context()
	settings := aws.Config{
		BaseEndpoint: aws.String(os.Getenv("SHARED_ENDPOINT")),
		Region:       "us-east-1",
		Credentials:  credentials.NewStaticCredentialsProvider("test", "test", ""),
		// what config.LoadDefaultConfig chooses
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenSupported,
	}
	keys, objects := kms.NewFromConfig(settings), s3.NewFromConfig(settings)
	created, err := keys.CreateCustomKeyStore(ctx, &kms.CreateCustomKeyStoreInput{
		CustomKeyStoreName:     aws.String("go"),
		CloudHsmClusterId:      aws.String(os.Getenv("SHARED_CLUSTER")),
		TrustAnchorCertificate: aws.String(os.Getenv("SHARED_TRUST_ANCHOR")),
		KeyStorePassword:       aws.String(os.Getenv("SHARED_PASSWORD")),
	})
	check(t, err)
	store := created.CustomKeyStoreId
	_, err = keys.ConnectCustomKeyStore(ctx, &kms.ConnectCustomKeyStoreInput{CustomKeyStoreId: store})
	check(t, err)
	waitFor(t, keys, store, "CONNECTED")
	key, err := keys.CreateKey(ctx, &kms.CreateKeyInput{Origin: "AWS_CLOUDHSM", CustomKeyStoreId: store})
	check(t, err)
	arn := key.KeyMetadata.Arn

	place := &s3.GetObjectInput{Bucket: aws.String("golang"), Key: aws.String("to carol/1+1.txt")}
	_, err = objects.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: place.Bucket})
	check(t, err)
	_, err = objects.PutObject(ctx, &s3.PutObjectInput{
		Bucket:               place.Bucket,
		Key:                  place.Key,
		Body:                 strings.NewReader("a letter"),
		ServerSideEncryption: "aws:kms",
		SSEKMSKeyId:          arn,
	})
	check(t, err)
	found, err := objects.GetObject(ctx, place)
	check(t, err)
	defer found.Body.Close()
	body, err := io.ReadAll(found.Body)
	check(t, err)
	if string(body) != "a letter" || aws.ToString(found.SSEKMSKeyId) != *arn {
		t.Errorf("got %q under %s", body, aws.ToString(found.SSEKMSKeyId))
	}

	_, err = keys.DisconnectCustomKeyStore(ctx, &kms.DisconnectCustomKeyStoreInput{CustomKeyStoreId: store})
	check(t, err)
	waitFor(t, keys, store, "DISCONNECTED")
	_, err = keys.Encrypt(ctx, &kms.EncryptInput{KeyId: arn, Plaintext: body})
	if _, ok := errors.AsType[*types.KMSInvalidStateException](err); !ok {
		t.Errorf("Encrypt: got %v, want KMSInvalidStateException", err)
	}
	_, err = objects.GetObject(ctx, place)
	refusal, ok := errors.AsType[smithy.APIError](err)
	if !ok || refusal.ErrorCode() != "KMS.KMSInvalidStateException" {
		t.Errorf("GetObject: got %v, want KMS.KMSInvalidStateException", err)
	}
}
