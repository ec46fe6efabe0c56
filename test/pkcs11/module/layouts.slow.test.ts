import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { P11CallName, P11Values } from '../../../src/protocol/p11/calls.js';
import { readRequest, writeReply } from '../../../src/protocol/p11/codec.js';
import { P11FrameReader, type P11Frame } from '../../../src/protocol/p11/frames.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { ModulePrograms, RunningProgram } from '../../support/pkcs11/p11-module.js';

const programs = new ModulePrograms();
afterAll(() => programs[Symbol.dispose]());

const bytes = (hex: string): Buffer => Buffer.from(hex, 'hex');
const BLOCK = bytes(`09${'00'.repeat(15)}`);
const IV = bytes('0102030405060708090a0b0c');

const ORDERED: P11Mechanism = {
  type: 0x8000_0001,
  parameter: {
    kind: 'kdf',
    prf: 0x108a,
    inputs: [
      { type: 'bytes', value: BLOCK },
      { type: 'counter', isLittleEndian: false, bits: 8 },
      { type: 'bytes', value: bytes('0202') },
      { type: 'length', of: 'keys', isLittleEndian: false, bits: 64 },
    ],
  },
};

/** The mechanisms that parameters.c passes, in order. */
const PASSED: readonly P11Mechanism[] = [
  { type: 0xd, parameter: { kind: 'pss', hash: 0x250, mgf: 2, saltLength: 32 } },
  { type: 0x9, parameter: { kind: 'oaep', hash: 0x250, mgf: 2, source: 1, label: bytes('0202') } },
  {
    type: 0x1050,
    parameter: { kind: 'ecdh', kdf: 1, sharedData: null, publicData: bytes('030303') },
  },
  { type: 0x1082, parameter: { kind: 'iv', iv: BLOCK } },
  { type: 0x1086, parameter: { kind: 'ctr', bits: 32, block: BLOCK } },
  {
    type: 0x1087,
    parameter: { kind: 'gcm', iv: bytes('030303'), ivBits: 24, aad: bytes('0202'), tagBits: 128 },
  },
  {
    type: 0x1087,
    parameter: { kind: 'gcm', iv: bytes('030303'), ivBits: 0, aad: null, tagBits: 96 },
  },
  { type: 0x252, parameter: { kind: 'length', length: 8 } },
  { type: 0x2109, parameter: { kind: 'bytes', bytes: bytes('030303') } },
  { type: 0x1 },
  {
    type: 0x1054,
    parameter: {
      kind: 'rsa-aes',
      aesBits: 256,
      oaep: { hash: 0x220, mgf: 1, source: 0, label: null },
    },
  },
  { type: 0x1057, parameter: { kind: 'eddsa', isPrehashed: true, context: bytes('0202') } },
  {
    type: 0x3ac,
    parameter: {
      kind: 'kdf',
      prf: 0x251,
      inputs: [
        { type: 'counter', isLittleEndian: false, bits: 32 },
        { type: 'bytes', value: bytes('0202') },
        { type: 'length', of: 'segments', isLittleEndian: true, bits: 16 },
      ],
    },
  },
  {
    type: 0x8000_0001,
    parameter: {
      kind: 'kdf',
      prf: 0x251,
      inputs: [
        { type: 'counter', isLittleEndian: false, bits: 8 },
        { type: 'bytes', value: bytes('01') },
        { type: 'bytes', value: bytes('00') },
        { type: 'bytes', value: bytes('0202') },
        { type: 'length', of: 'keys', isLittleEndian: false, bits: 64 },
      ],
    },
  },
  ...Array.from({ length: 2 }, () => ORDERED),
  {
    type: 0x402a,
    parameter: {
      kind: 'hkdf',
      extracts: true,
      expands: false,
      hash: 0x250,
      saltType: 2,
      salt: bytes('0202'),
      saltKey: 7,
      info: null,
    },
  },
  { type: 0x1d, parameter: { kind: 'sign-context', hedge: 2, context: bytes('0202'), hash: 0 } },
  { type: 0x1f, parameter: { kind: 'sign-context', hedge: 0, context: null, hash: 0x250 } },
];

const RESULTS: Readonly<Partial<Record<P11CallName, readonly unknown[]>>> = {
  C_OpenSession: [5],
  C_EncryptInit: [IV],
};

test('structs arrive as parameters, and an IV that the HSM chose is returned', async () => {
  const passed: P11Mechanism[] = [];
  const answer = ({ code, body }: P11Frame): Buffer => {
    const { call = 'C_Initialize', args } = readRequest(body, P11_DIALECT);
    if (call === 'C_SignInit') passed.push(args[1] as P11Mechanism);
    return writeReply(code, call, (RESULTS[call] ?? []) as P11Values<P11CallName>, P11_DIALECT);
  };
  const path = join(programs.folder, 'server.sock');
  const server = createServer((socket) => {
    const frames = new P11FrameReader();
    socket.once('data', (hello: Buffer) => {
      socket.write(hello.subarray(0, 1));
      socket.on('data', (chunk: Buffer) =>
        frames.push(chunk).map((one) => socket.write(answer(one))),
      );
      socket.emit('data', hello.subarray(1));
    });
  });
  await new Promise<void>((resolve) => server.listen(path, resolve));
  const module = await programs.sanitizedModule();
  const words = [await programs.program('parameters'), module];
  const ended = await new RunningProgram(words, { KEYSPAN_PKCS11_SOCKET: path }).ended;
  server.close();
  expect(passed).toEqual(PASSED);
  expect(ended).toEqual({ code: 0, output: IV.toString('hex') });
});
