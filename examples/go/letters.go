// Package letters is the code under test. Nothing in it is specific to Keyspan.
package letters

import (
	"context"
	"crypto/aes"
	"crypto/cipher"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/miekg/pkcs11"
)

// A Letter is encrypted under its own data key, which KMS has encrypted in turn.
type Letter struct {
	Key, Body []byte
}

// Letters encrypts and decrypts letters under one KMS key.
type Letters struct {
	KMS   *kms.Client
	KeyID string
}

// Encrypt returns a letter that decrypts only for this recipient.
func (l Letters) Encrypt(ctx context.Context, recipient, text string) (Letter, error) {
	key, err := l.KMS.GenerateDataKey(ctx, &kms.GenerateDataKeyInput{
		KeyId:             &l.KeyID,
		KeySpec:           types.DataKeySpecAes256,
		EncryptionContext: map[string]string{"to": recipient},
	})
	if err != nil {
		return Letter{}, err
	}
	gcm, err := newGCM(key.Plaintext)
	if err != nil {
		return Letter{}, err
	}
	return Letter{Key: key.CiphertextBlob, Body: gcm.Seal(nil, nil, []byte(text), nil)}, nil
}

// Decrypt returns the text of a letter.
func (l Letters) Decrypt(ctx context.Context, recipient string, letter Letter) (string, error) {
	key, err := l.KMS.Decrypt(ctx, &kms.DecryptInput{
		KeyId:             &l.KeyID,
		CiphertextBlob:    letter.Key,
		EncryptionContext: map[string]string{"to": recipient},
	})
	if err != nil {
		return "", err
	}
	gcm, err := newGCM(key.Plaintext)
	if err != nil {
		return "", err
	}
	text, err := gcm.Open(nil, nil, letter.Body, nil)
	return string(text), err
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// A Signer signs with an RSA key in a PKCS #11 token.
type Signer struct {
	Module  *pkcs11.Ctx
	Session pkcs11.SessionHandle
	Key     pkcs11.ObjectHandle
}

// Sign returns a PKCS #1 v1.5 signature with SHA-256.
func (s Signer) Sign(letter []byte) ([]byte, error) {
	mechanism := []*pkcs11.Mechanism{pkcs11.NewMechanism(pkcs11.CKM_SHA256_RSA_PKCS, nil)}
	if err := s.Module.SignInit(s.Session, mechanism, s.Key); err != nil {
		return nil, err
	}
	return s.Module.Sign(s.Session, letter)
}
