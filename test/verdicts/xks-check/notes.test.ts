import { expect, test } from 'vitest';
import { noteHost } from '../../../src/verdicts/xks-check/notes.js';
import type { Probe } from '../../../src/verdicts/xks-check/probe.js';

test.each([
  ['https://localhost', 'localhost', []],
  ['https://127.0.0.1', 'a proxy', []],
  ['https://[::1]', 'a proxy', [expect.stringContaining('only over IPv4')]],
  ['https://localhost', 'a proxy', [expect.stringContaining('common name')]],
])('the notes on %s with the common name "%s"', async (endpoint, CN, expected) => {
  const certificate = { subject: { CN }, subjectaltname: 'DNS:localhost' };
  const notes = new Set<string>();
  await noteHost({ plan: { access: { endpoint } }, connection: { certificate }, notes } as Probe);
  expect([...notes]).toEqual(expected);
});
