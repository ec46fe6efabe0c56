import { describe, expect, test } from 'vitest';
import {
  PARAMETER_FORMATS,
  findParameterKind,
  readParameter,
  type P11Parameter,
  type ParameterKind,
} from '../../../src/protocol/p11/parameter.js';
import { P11Reader, P11WireError, P11Writer } from '../../../src/protocol/p11/wire.js';
import { writeParameter } from '../../support/pkcs11/p11-client-codec.js';

const HEAD_BYTES = 12;

function written(parameter: P11Parameter): string {
  const writer = new P11Writer(1);
  writeParameter(writer, parameter);
  return writer.end().subarray(HEAD_BYTES).toString('hex');
}

const read = (kind: ParameterKind, hex: string): P11Parameter =>
  readParameter(new P11Reader(Buffer.from(hex.replaceAll(' ', ''), 'hex')), kind);

describe('a parameter', () => {
  test('has a code of its own, which never changes', () => {
    const codes = Object.entries(PARAMETER_FORMATS).map(([kind, { code }]) => [code, kind]);
    expect(codes).toEqual([
      [1, 'pss'],
      [2, 'oaep'],
      [3, 'ecdh'],
      [4, 'iv'],
      [5, 'ctr'],
      [6, 'gcm'],
      [7, 'length'],
      [8, 'bytes'],
      [9, 'rsa-aes'],
      [10, 'eddsa'],
      [11, 'kdf'],
      [12, 'hkdf'],
      [13, 'sign-context'],
      [14, 'data'],
      [15, 'des-cbc-data'],
      [16, 'aes-cbc-data'],
    ]);
    expect(findParameterKind(12)).toBe('hkdf');
    for (const code of [0, 17, 255]) expect(() => findParameterKind(code)).toThrow(P11WireError);
  });

  test('of a key derivation has its inputs in order', () => {
    const parameter: P11Parameter = {
      kind: 'kdf',
      prf: 0x251,
      inputs: [
        { type: 'counter', isLittleEndian: false, bits: 32 },
        { type: 'bytes', value: Buffer.from('ab') },
        { type: 'length', of: 'segments', isLittleEndian: true, bits: 16 },
      ],
    };
    const hex =
      '0000000000000251 00000003' +
      '01 00 0000000000000020' +
      '04 00000002 6162' +
      '03 02 01 0000000000000010';
    expect(written(parameter)).toBe(hex.replaceAll(' ', ''));
    expect(read('kdf', hex)).toEqual(parameter);
  });

  test('with a part in an unknown format is refused', () => {
    const refused = (hex: string): void =>
      expect(() => read('kdf', `0000000000000251 ${hex}`)).toThrow(P11WireError);
    refused('00000001 09 00');
    refused('00000001 03 03 00 0000000000000010');
    refused('ffffffff 00');
    refused(`00000200 ${'04 00000000'.repeat(512)}`);
  });
});
