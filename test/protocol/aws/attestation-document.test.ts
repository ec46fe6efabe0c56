import { expect, test } from 'vitest';
import { decodeCborItem } from '../../../src/core/cbor/decode.js';
import {
  decodeAttestation,
  encodeAttestation,
} from '../../../src/protocol/aws/attestation-document.js';

const document = {
  module_id: 'i-1-enc1',
  digest: 'SHA384',
  timestamp: 1_700_000_000_000,
  pcrs: { 0: Buffer.alloc(48, 1), 15: Buffer.alloc(48, 2) },
  certificate: Buffer.of(1),
  cabundle: [Buffer.of(2)],
} as const;

test('a document is a COSE_Sign1 structure that survives a round trip', () => {
  let signed: Uint8Array | undefined;
  const signature = Buffer.alloc(96, 3);
  const encoded = encodeAttestation(document, (given) => {
    signed = Buffer.from(given);
    return signature;
  });
  // {1: -35} as bytes, an empty map, the payload (RFC 9052, 4.2)
  expect(encoded.toString('hex')).toMatch(/^8444a1013822a058/);
  expect(decodeAttestation(encoded)).toEqual({ document, signed, signature });
  const [context, header, external] = decodeCborItem(signed ?? Buffer.alloc(0)) as Buffer[];
  expect([context, header?.toString('hex'), external?.length]).toEqual([
    'Signature1',
    'a1013822',
    0,
  ]);
});

test('another algorithm is refused', () => {
  const encoded = encodeAttestation(document, () => Buffer.alloc(96));
  encoded[5] = 0x26;
  expect(() => decodeAttestation(encoded)).toThrow('its signature is not ES384');
});
