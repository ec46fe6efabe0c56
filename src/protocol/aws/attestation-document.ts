// Attestation documents of Nitro enclaves: COSE_Sign1 (RFC 9052) of a CBOR map (AWS Nitro Enclaves
// User Guide, "Verifying the root of trust", which also has the limits).
import { decodeCborItem } from '../../core/cbor/decode.js';
import { encodeCborItem } from '../../core/cbor/encode.js';
import { LIMITS } from '../../core/limits.js';
import {
  bytes,
  int,
  list,
  mapOf,
  object,
  oneOf,
  optional,
  text,
  tuple,
  type Infer,
} from '../schema.js';

const certificate = bytes({ min: 1, max: 1_024 });
const register = bytes({ min: 32, max: 64 });

const documentSchema = object({
  /** the enclave that requested the document */
  module_id: text({ max: 1_024 }),
  digest: oneOf('SHA384'),
  /** milliseconds since 1970 */
  timestamp: int({ min: 1 }),
  /** the platform configuration registers by number */
  pcrs: mapOf(register),
  /** DER */
  certificate,
  /** the issuing certificates, starting with the root */
  cabundle: list(certificate, { min: 1, max: LIMITS.attestation_certificates_max }),
  /** the enclave's key as a DER SubjectPublicKeyInfo */
  public_key: optional(bytes({ min: 1, max: 1_024 })),
  user_data: optional(bytes({ max: 1_024 })),
  nonce: optional(bytes({ max: 1_024 })),
});
export type AttestationDocument = Infer<typeof documentSchema>;

/** ES384 (RFC 9053) */
const PROTECTED = encodeCborItem(new Map([[1, -35]]));
const SIGNATURE_BYTES = 96;
/** The CBOR tag of COSE_Sign1, which is optional. */
const TAG = 0xd2;

const envelope = tuple(
  bytes({ min: 1, max: 16 }),
  object({}),
  bytes({ min: 1, max: LIMITS.attestation_document_max_bytes }),
  bytes({ min: SIGNATURE_BYTES, max: SIGNATURE_BYTES }),
);

/** A document with its signature, which the caller verifies. */
export interface SignedDocument {
  readonly document: AttestationDocument;
  /** the bytes that the signature covers */
  readonly signed: Uint8Array;
  /** r and s */
  readonly signature: Uint8Array;
}

const toBeSigned = (payload: Uint8Array): Buffer =>
  encodeCborItem(['Signature1', PROTECTED, new Uint8Array(0), payload]);

/** @throws SchemaError, or an Error for data that is not CBOR */
export function decodeAttestation(data: Uint8Array): SignedDocument {
  const { attestation_document_max_bytes: max } = LIMITS;
  if (data.length > max) throw new Error(`it is longer than ${max} bytes`);
  const untagged = data[0] === TAG ? data.subarray(1) : data;
  const [header, , payload, signature] = envelope(decodeCborItem(untagged));
  if (!PROTECTED.equals(header)) throw new Error('its signature is not ES384');
  const fields = Object.entries(decodeCborItem(payload) ?? {});
  // enclaves send null for omitted fields
  const given = Object.fromEntries(fields.filter(([, value]) => value !== null));
  return { document: documentSchema(given), signed: toBeSigned(payload), signature };
}

/** @param sign signs with ES384 and returns r and s */
export function encodeAttestation(
  { pcrs, ...document }: AttestationDocument,
  sign: (signed: Uint8Array) => Uint8Array,
): Buffer {
  const registers = new Map(Object.entries(pcrs).map(([index, value]) => [Number(index), value]));
  const payload = encodeCborItem({ ...document, pcrs: registers });
  return encodeCborItem([PROTECTED, {}, payload, sign(toBeSigned(payload))]);
}
