import { describe, expect, test } from 'vitest';
import {
  callNamed,
  findCallById,
  P11_CALLS,
  P11_HANDSHAKE,
  type P11CallName,
} from '../../../src/protocol/p11/calls.js';

const names = Object.keys(P11_CALLS) as P11CallName[];

describe('the calls of the protocol', () => {
  test("are numbered 1 to 89 in order, and our module's extra calls are 128 to 146", () => {
    const count = (first: number, last: number): number[] =>
      Array.from({ length: last - first + 1 }, (_, i) => first + i);
    expect(names.map((name) => P11_CALLS[name].id)).toEqual([...count(1, 89), ...count(128, 146)]);
  });

  test('are found by number and by name', () => {
    for (const name of names) {
      expect(findCallById(callNamed(name).id)).toBe(callNamed(name));
      expect(callNamed(name)).toMatchObject({ name, id: P11_CALLS[name].id });
    }
    for (const id of [0, 90, 0xffff_ffff]) expect(findCallById(id)).toBeUndefined();
  });

  test('have signatures of known tokens, with a size for each fixed-length string', () => {
    for (const name of names) {
      const { request, requestFields, reply, ownReply } = callNamed(name);
      const { response, added } = P11_CALLS[name];
      const responseFields = ownReply.fields;
      expect(requestFields.map(({ token }) => token).join('')).toBe(request);
      expect(reply.fields.map(({ token }) => token).join('')).toBe(response);
      expect(responseFields.map(({ token }) => token).join('')).toBe(response + added);
      expect([reply.signature, ownReply.signature]).toEqual([response, response + added]);
      const texts = [...requestFields, ...responseFields].filter(({ token }) => token === 's');
      expect(texts.map(({ size }) => size)).toEqual(P11_CALLS[name].sizes);
      for (const { token } of requestFields) {
        expect(['y', 'u', 's', 'z', 'ay', 'fy', 'fu', 'aA', 'fA', 'M']).toContain(token);
      }
      for (const { token } of responseFields) {
        expect(['u', 'v', 's', 'ay', 'au', 'aA', 'P', 'aP']).toContain(token);
      }
    }
  });

  test('were added with versions 0, 1 and 2', () => {
    const since = (version: number): P11CallName[] =>
      names.filter((name) => callNamed(name).since === version);
    expect(since(0)).toHaveLength(65);
    expect(since(1)).toHaveLength(23);
    expect(since(2)).toEqual(['C_DeriveKey2']);
  });
});

test('the handshake has 41 bytes', () => expect(P11_HANDSHAKE).toHaveLength(41));
