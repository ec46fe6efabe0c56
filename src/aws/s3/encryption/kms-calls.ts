import { getAwsMessage } from '../../../core/errors/aws-message.js';
import type { CredentialAttributes } from '../../../audit/api-call.js';
import { newCall, type Call } from '../../../core/call.js';
import { isKeyspanError } from '../../../core/errors.js';
import { DeniedError } from '../../../auth/policies/denials/denial-advice.js';
import type { Principal } from '../../../auth/principal.js';
import type { RequestOrigin } from '../../../auth/request-origin.js';
import { S3Error } from '../errors.js';
import type { S3Caller } from '../request.js';
import { SecretKey } from './secret-key.js';

export interface KmsCaller {
  readonly principal: Principal;
  readonly region: string;
  readonly origin: RequestOrigin;
  readonly credentials?: CredentialAttributes | undefined;
}

/** Runs a KMS action, with blobs as bytes. */
export type CallKms = (
  action: string,
  params: object,
  caller: KmsCaller,
  call: Call,
) => Promise<Record<string, unknown>>;

export type EncryptionContext = Readonly<Record<string, string>>;

/** A key that KMS has encrypted. */
export interface KmsCiphertext {
  readonly keyArn: string;
  readonly ciphertext: Uint8Array;
}

/**
 * S3 calls KMS in the bucket's region as the caller of the S3 request, always over TLS, and never
 * through the caller's VPC endpoint.
 */
export const asKmsCaller = (caller: S3Caller, region: string): KmsCaller => ({
  principal: caller.principal,
  region,
  origin: {
    ...caller.origin,
    isSecure: true,
    viaService: `s3.${region}.amazonaws.com`,
    vpcEndpoint: undefined,
  },
  credentials: caller.credentials,
});

/** The KMS calls that S3 makes for one caller. They throw S3's version of KMS's errors. */
export class KmsCalls {
  readonly #kms: CallKms;
  readonly caller: KmsCaller;

  constructor(kms: CallKms, caller: KmsCaller) {
    this.#kms = kms;
    this.caller = caller;
  }

  async generate(
    KeyId: string,
    EncryptionContext: EncryptionContext,
  ): Promise<KmsCiphertext & { readonly key: SecretKey }> {
    const params = { KeyId, EncryptionContext, KeySpec: 'AES_256' };
    const result = await this.#call('GenerateDataKey', params);
    return { ...readCiphertext(result), key: new SecretKey(result['Plaintext'] as Uint8Array) };
  }

  async decrypt(CiphertextBlob: Uint8Array, context: EncryptionContext): Promise<SecretKey> {
    const result = await this.#call('Decrypt', { CiphertextBlob, EncryptionContext: context });
    return new SecretKey(result['Plaintext'] as Uint8Array);
  }

  async encrypt(KeyId: string, key: SecretKey, context: EncryptionContext): Promise<KmsCiphertext> {
    // KMS wipes the plaintext that it is given
    const params = { KeyId, Plaintext: key.copy().bytes, EncryptionContext: context };
    return readCiphertext(await this.#call('Encrypt', params));
  }

  async reEncrypt(
    DestinationKeyId: string,
    CiphertextBlob: Uint8Array,
    context: EncryptionContext,
  ): Promise<KmsCiphertext> {
    const contexts = { SourceEncryptionContext: context, DestinationEncryptionContext: context };
    const params = { DestinationKeyId, CiphertextBlob, ...contexts };
    return readCiphertext(await this.#call('ReEncrypt', params));
  }

  async #call(action: string, params: object): Promise<Record<string, unknown>> {
    const call = { ...newCall(), isContextChecked: true };
    try {
      return await this.#kms(action, params, this.caller, call);
    } catch (cause) {
      if (!isKeyspanError(cause)) throw cause;
      const { code, detail } = cause;
      const message = getAwsMessage(cause);
      const reason = cause.awsMessage === undefined ? undefined : cause.message;
      if (code !== 'AccessDeniedException') {
        throw new S3Error(`KMS.${code}`, message, { detail, reason });
      }
      const denial = cause instanceof DeniedError ? cause.denial : undefined;
      throw new S3Error('AccessDenied', message, { denial, detail });
    }
  }
}

const readCiphertext = (result: Record<string, unknown>): KmsCiphertext => ({
  keyArn: result['KeyId'] as string,
  ciphertext: result['CiphertextBlob'] as Uint8Array,
});
