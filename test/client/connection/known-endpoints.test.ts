import { expect, test } from 'vitest';
import { knownEndpoints } from '../../../src/client/connection/known-endpoints.js';
import { LIMITS } from '../../../src/core/limits.js';

const url = (host: string, region = 'us-east-1'): string => `wss://${host}:2225/v1/${region}`;
const [a, b, c, d] = [url('10.0.0.1'), url('10.0.0.2'), url('10.0.0.3'), url('10.0.0.4')];

test.each<[string, string[], unknown[], string, string[]]>([
  ['keeps the configured order if nothing changed', [b, a], [a, b], a, [b, a]],
  ['adds new ones', [a], [a, b, c], a, [a, b, c]],
  ['puts missing ones last', [a, b], [b, c], b, [b, c, a]],
  ['accepts a complete replacement', [a, b], [c, d], c, [c, d, a, b]],
  ['puts configured ones first if the daemon knows other addresses', [d], [a, b], d, [d, a, b]],
  [
    'uses the region of the one in use',
    [url('10.0.0.1', 'eu-west-1')],
    [a, b],
    url('10.0.0.1', 'eu-west-1'),
    [url('10.0.0.1', 'eu-west-1'), url('10.0.0.2', 'eu-west-1')],
  ],
  ['ignores invalid ones', [a], [a, 7, null, 'b', 'https://10.0.0.2', b, b], a, [a, b]],
  ['keeps the configured ones if none are reported', [a, b], [], a, [a, b]],
])('%s', (_what, given, reported, used, known) => {
  expect(knownEndpoints(given, reported, used)).toEqual(known);
});

test('limits the number of reported endpoints', () => {
  const reported = Array.from({ length: 1_000 }, (_, at) => url(`10.0.1.${at % 256}`));
  expect(knownEndpoints([a], reported, a)).toHaveLength(LIMITS.client_endpoints_max + 1);
});
