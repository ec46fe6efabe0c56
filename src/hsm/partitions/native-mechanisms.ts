import {
  findSoftHsmParameter,
  type P11Mechanism,
  type P11Parameter,
} from '../../protocol/p11/mechanism.js';
import { WORD_BYTES, type NativeMemory } from '../token/instances/native-memory.js';

type Parameter = readonly [address: number, length: number];

const AES_BLOCK_BYTES = 16;

/** Writes a CK_MECHANISM, and returns its address; 0 for `null`. */
export function writeMechanism(memory: NativeMemory, mechanism: P11Mechanism | null): number {
  if (mechanism === null) return 0;
  const { type, parameter } = mechanism;
  if (!parameter) return memory.words([type, 0, 0]).address;
  if (parameter.kind === 'bytes' && parameter.bytes.length === 0) {
    return memory.words([type, memory.copy(parameter.bytes), 0]).address;
  }
  // SoftHSM2 must never interpret the caller's raw bytes as a struct that contains pointers
  const isExpected = parameter.kind === findSoftHsmParameter(type);
  const [address, length] = isExpected ? writeParameter(memory, parameter) : invalid(memory);
  return memory.words([type, address, length]).address;
}

/** A parameter whose size matches no struct, so that SoftHSM2 refuses or ignores it. */
const invalid = (memory: NativeMemory): Parameter => [memory.allocate(1).address, 1];

function writeParameter(memory: NativeMemory, parameter: P11Parameter): Parameter {
  const struct = (...words: number[]): Parameter => [
    memory.words(words).address,
    words.length * WORD_BYTES,
  ];
  const data = (bytes: Uint8Array | null): Parameter => [memory.copy(bytes), bytes?.length ?? 0];
  switch (parameter.kind) {
    case 'pss':
      return struct(parameter.hash, parameter.mgf, parameter.saltLength);
    case 'oaep':
      return struct(parameter.hash, parameter.mgf, parameter.source, ...data(parameter.label));
    case 'ecdh': {
      const [shared, sharedLength] = data(parameter.sharedData);
      const [point, pointLength] = data(parameter.publicData);
      return struct(parameter.kdf, sharedLength, shared, pointLength, point);
    }
    case 'gcm': {
      const { iv, ivBits, aad, tagBits } = parameter;
      return struct(...data(iv), ivBits, ...data(aad), tagBits);
    }
    case 'ctr': {
      const block = memory.words([parameter.bits, 0, 0]);
      block.setBytes(parameter.block.subarray(0, AES_BLOCK_BYTES), WORD_BYTES);
      return [block.address, WORD_BYTES + AES_BLOCK_BYTES];
    }
    case 'des-cbc-data':
    case 'aes-cbc-data': {
      const iv = parameter.kind === 'des-cbc-data' ? [0] : [0, 0];
      const block = memory.words([...iv, ...data(parameter.data)]);
      block.setBytes(parameter.iv.subarray(0, iv.length * WORD_BYTES));
      return [block.address, (iv.length + 2) * WORD_BYTES];
    }
    case 'data':
      return struct(...data(parameter.data));
    case 'rsa-aes': {
      const [oaep] = writeParameter(memory, { kind: 'oaep', ...parameter.oaep });
      return struct(parameter.aesBits, oaep);
    }
    case 'length':
      return struct(parameter.length);
    case 'iv':
      return data(parameter.iv);
    case 'bytes':
      return data(parameter.bytes);
    case 'sign-context':
      return struct(parameter.hedge, ...data(parameter.context));
    case 'eddsa':
    case 'kdf':
    case 'hkdf':
      return invalid(memory);
  }
}
