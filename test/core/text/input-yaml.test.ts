import { expect, onTestFinished, test, vi } from 'vitest';
import { parseInputYaml } from '../../../src/core/text/input-yaml.js';

test.each(['a: [1]', '{"a": [1]}', '{a: [1]}'])('%j is parsed', async (text) => {
  expect(await parseInputYaml(text)).toEqual({ a: [1] });
});

test('an error gives the position without quoting the input', async () => {
  await expect(parseInputYaml('a: 1\na: hidden\n')).rejects.toThrow(/^(?!.*hidden).*line 2/s);
});

const repeat = (count: number, write: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => write(at)).join('\n');

test.each([
  ['x: &x {a: 1}\ny: {<<: *x, a: 2}\nz: {<<: [*x], b: *x}', { a: 1, b: { a: 1 } }],
  ['x: &x 1\ny: &x 2\nz: *x', 2],
  ['x: &x [&x 1]\nz: *x', 1],
  ['x: &x name\nz: {*x : 1}', { name: 1 }],
  ['z: [\n  a,\n]', ['a']],
])('%j has the meaning that YAML gives it', async (text, z) => {
  expect(await parseInputYaml(text)).toMatchObject({ z });
});

test('any number of values can share a nested anchor', async () => {
  const text = `a: &a [1]\nb: &b [*a]\nall:\n${repeat(20_000, () => '- [*a, *b]')}`;
  const { all } = (await parseInputYaml(text)) as { all: unknown[] };
  expect([all.length, all.at(-1)]).toEqual([20_000, [[1], [[1]]]]);
});

test.each([
  ['a: 1\nb: [*c]', 'line 2, column 5: no earlier anchor has the name of *c.'],
  ['pin: *hunter2', 'no earlier anchor has the name of this alias.'],
  ['a: 1\nb: &b {c: [*b]}', 'line 2, column 12: *b is inside its own anchor'],
  ['a: &a 1\nb: {<<: *a}', '<< needs an object'],
  [`a0: &a0 1\n${repeat(70, (at) => `a${at + 1}: &a${at + 1} [*a${at}]`)}`, 'too many levels'],
  [`${repeat(20_000, (at) => `name${at}: 1`)}\nname7: 1`, 'line 20001, column 1: this name is'],
])('a faulty text is refused with its cause (%#)', async (text, message) => {
  await expect(parseInputYaml(text)).rejects.toThrow(message);
});

test('a log of JSON lines is refused without being read as YAML', async () => {
  const onWorker = vi.fn();
  process.on('worker', onWorker);
  const log = repeat(200_000, (at) => `{"time":${at},"message":"a & b"}`);
  await expect(parseInputYaml(log)).rejects.toThrow('line 2, column 1: there is text after');
  process.off('worker', onWorker);
  expect(onWorker).not.toHaveBeenCalled();
});

test("under node --watch, Node's own messages are not taken for the document", async () => {
  vi.stubEnv('WATCH_REPORT_DEPENDENCIES', '1');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await parseInputYaml('a: &a 1\nb: *a')).toEqual({ a: 1, b: 1 });
});
