import { formatBase64, formatHex, wipe } from '../../../core/bytes.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { invalid } from '../formats/key-spec.js';
import type { KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { verifyAttestation, type AttestedEnclave } from './attestation.js';
import { envelop } from './enveloped-data.js';

/** Condition keys with their values. */
export type Conditions = readonly (readonly [string, readonly string[]])[];

/** The enclave that a request names, with its condition values for policies. */
export interface Recipient extends AttestedEnclave {
  readonly keys: Conditions;
}

/** A request that can have a recipient, or its variant without plaintext. */
interface RecipientRequest extends Pick<KmsRequest, 'recipient'> {
  readonly params: {
    readonly Recipient?: KmsParams<'Decrypt'>['Recipient'];
    readonly [member: string]: unknown;
  };
}

const PREFIX = 'kms:RecipientAttestation:';

/**
 * Verifies the attestation document of a request. Undefined for a request without a recipient.
 * @throws ValidationException
 */
export function verifyRecipient(
  kms: Pick<KmsContext, 'attestationRoots' | 'clock'>,
  request: RecipientRequest,
): Recipient | undefined {
  const given = request.params.Recipient;
  if (!given) return undefined;
  // KeyEncryptionAlgorithm is optional in AWS's model, and has only one value
  const data = given.AttestationDocument;
  if (!data) throw invalid('Recipient needs an AttestationDocument.');
  const roots = kms.attestationRoots();
  if (roots.length === 0) {
    throw invalid(
      'No root certificate for attestation documents is configured: ' +
        'see docs/guides/kms.md, "Nitro enclaves".',
    );
  }
  try {
    const enclave = verifyAttestation(data, roots, kms.clock.real());
    request.recipient = auditedFields(enclave);
    return { ...enclave, keys: conditionKeys(enclave) };
  } catch (cause) {
    throw invalid(`The attestation document is not valid: ${(cause as Error).message}.`);
  }
}

/** The image's hash is PCR0 (KMS developer guide, "Condition keys for AWS Nitro Enclaves"). */
function conditionKeys({ document: { pcrs } }: AttestedEnclave): Conditions {
  const registers = Object.entries(pcrs).map(
    ([index, value]) => [`${PREFIX}PCR${index}`, [formatHex(value)]] as const,
  );
  const { 0: image } = pcrs;
  return image ? [[`${PREFIX}ImageSha384`, [formatHex(image)]], ...registers] : registers;
}

/** CloudTrail's names ("Monitoring requests for Nitro enclaves"); the values are in base64. */
const AUDITED = {
  0: 'attestationDocumentEnclaveImageDigest',
  1: 'attestationDocumentEnclavePCR1',
  2: 'attestationDocumentEnclavePCR2',
  3: 'attestationDocumentEnclavePCR3',
  4: 'attestationDocumentEnclavePCR4',
  8: 'attestationDocumentEnclavePCR8',
} as const;

function auditedFields({ document }: AttestedEnclave): Record<string, string> {
  const fields: Record<string, string> = { attestationDocumentModuleId: document.module_id };
  for (const [index, name] of Object.entries(AUDITED)) {
    const value = document.pcrs[index];
    if (value) fields[name] = formatBase64(value);
  }
  return fields;
}

/** Adds the recipient's condition keys to those of the action. */
export const withRecipient = (recipient: Recipient | undefined, keys: Conditions): Conditions =>
  recipient ? [...keys, ...recipient.keys] : keys;

const NOTHING = new Uint8Array(0);

/**
 * Builds the response field for a secret. If there is a recipient, the field is empty, and the
 * secret is encrypted for the recipient and wiped.
 */
export function secretField(
  recipient: Recipient | undefined,
  name: string,
  secret: Uint8Array | undefined,
): KmsResponse {
  if (!recipient || !secret) return { [name]: secret };
  try {
    const ciphertext = envelop(recipient.publicKey, secret);
    return { [name]: NOTHING, CiphertextForRecipient: ciphertext };
  } finally {
    wipe(secret);
  }
}
