package letters

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"math/big"
	"strings"
	"testing"

	"example.com/letters/internal/keyspan"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/miekg/pkcs11"
)

var zones = []string{"a", "b", "c"}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newLetters creates a key in the account that the environment names.
func newLetters(t *testing.T) Letters {
	settings, err := config.LoadDefaultConfig(t.Context())
	check(t, err)
	client := kms.NewFromConfig(settings)
	key, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{})
	check(t, err)
	return Letters{KMS: client, KeyID: *key.KeyMetadata.KeyId}
}

func TestOnlyTheRecipientReadsALetter(t *testing.T) {
	keyspan.Start(t).NewAccount().Setenv()
	letters := newLetters(t)
	letter, err := letters.Encrypt(t.Context(), "carol", "Come at eight.")
	check(t, err)

	_, err = letters.Decrypt(t.Context(), "mallory", letter)
	if _, ok := errors.AsType[*types.InvalidCiphertextException](err); !ok {
		t.Errorf("got %v, want InvalidCiphertextException", err)
	}
}

func TestTheSendersRoleCannotReadLetters(t *testing.T) {
	ks := keyspan.Start(t)
	ks.Seed("seed.yaml")
	ks.As("role/sender").Setenv()
	settings, err := config.LoadDefaultConfig(t.Context())
	check(t, err)
	letters := Letters{KMS: kms.NewFromConfig(settings), KeyID: "alias/letters"}
	letter, err := letters.Encrypt(t.Context(), "carol", "Come at eight.")
	check(t, err)

	_, err = letters.Decrypt(t.Context(), "carol", letter)
	if err == nil || !strings.Contains(err.Error(), "AccessDeniedException") {
		t.Errorf("got %v, want AccessDeniedException", err)
	}
}

func TestLettersSurviveTheLossOfAnyHSM(t *testing.T) {
	ks := keyspan.Start(t)
	ks.NewAccount().Setenv()
	letters := newLetters(t)
	for _, zone := range zones {
		letter, err := letters.Encrypt(t.Context(), "carol", zone)
		check(t, err)
		ks.HSM(zone).Kill()
		text, err := letters.Decrypt(t.Context(), "carol", letter)
		check(t, err)
		if text != zone {
			t.Errorf("got %q, want %q", text, zone)
		}
		ks.HSM(zone).Start()
	}
}

func TestDisablingTheKeyLocksTheArchive(t *testing.T) {
	keyspan.Start(t).NewAccount().Setenv()
	ctx, letters := t.Context(), newLetters(t)
	settings, err := config.LoadDefaultConfig(ctx)
	check(t, err)
	archive := s3.NewFromConfig(settings)
	// as on AWS, all accounts share one set of bucket names
	bucket, name := strings.ToLower(rand.Text()), "carol"
	_, err = archive.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &bucket})
	check(t, err)
	_, err = archive.PutObject(ctx, &s3.PutObjectInput{
		Bucket:               &bucket,
		Key:                  &name,
		Body:                 strings.NewReader("Come at eight."),
		ServerSideEncryption: "aws:kms",
		SSEKMSKeyId:          &letters.KeyID,
	})
	check(t, err)

	_, err = letters.KMS.DisableKey(ctx, &kms.DisableKeyInput{KeyId: &letters.KeyID})
	check(t, err)
	_, err = archive.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &name})
	if err == nil || !strings.Contains(err.Error(), "KMS.DisabledException") {
		t.Errorf("got %v, want KMS.DisabledException", err)
	}
}

func TestSigningSurvivesTheLossOfAnyHSM(t *testing.T) {
	ks := keyspan.Start(t)
	signer, public := newSigner(t, ks.PKCS11)
	letter := []byte("a letter")
	digest := sha256.Sum256(letter)
	for _, zone := range zones {
		ks.HSM(zone).Kill()
		signature, err := signer.Sign(letter)
		check(t, err)
		check(t, rsa.VerifyPKCS1v15(public, crypto.SHA256, digest[:], signature))
		ks.HSM(zone).Start()
	}
}

// newSigner logs in to the token, and generates a key pair there.
func newSigner(t *testing.T, token keyspan.Token) (Signer, *rsa.PublicKey) {
	module := pkcs11.New(token.Module)
	if module == nil {
		t.Fatalf("cannot load %s", token.Module)
	}
	check(t, module.Initialize())
	t.Cleanup(func() { check(t, module.Finalize()) })
	session, err := module.OpenSession(token.Slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
	check(t, err)
	check(t, module.Login(session, pkcs11.CKU_USER, token.PIN))

	// a token key is on every HSM, whereas a session key would die with its HSM
	stored := pkcs11.NewAttribute(pkcs11.CKA_TOKEN, true)
	public, private, err := module.GenerateKeyPair(session,
		[]*pkcs11.Mechanism{pkcs11.NewMechanism(pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN, nil)},
		[]*pkcs11.Attribute{
			stored,
			pkcs11.NewAttribute(pkcs11.CKA_MODULUS_BITS, 2048),
			pkcs11.NewAttribute(pkcs11.CKA_PUBLIC_EXPONENT, []byte{1, 0, 1}),
		},
		[]*pkcs11.Attribute{
			stored,
			pkcs11.NewAttribute(pkcs11.CKA_SIGN, true),
			pkcs11.NewAttribute(pkcs11.CKA_EXTRACTABLE, false),
		})
	check(t, err)
	found, err := module.GetAttributeValue(session, public,
		[]*pkcs11.Attribute{pkcs11.NewAttribute(pkcs11.CKA_MODULUS, nil)})
	check(t, err)
	modulus := new(big.Int).SetBytes(found[0].Value)
	return Signer{module, session, private}, &rsa.PublicKey{N: modulus, E: 65537}
}
