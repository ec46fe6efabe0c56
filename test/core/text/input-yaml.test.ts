import { expect, test } from 'vitest';
import { parseInputYaml } from '../../../src/core/text/input-yaml.js';

test.each(['a: [1]', '{"a": [1]}', '{a: [1]}'])('%j is parsed', async (text) => {
  expect(await parseInputYaml(text)).toEqual({ a: [1] });
});

test('an error gives the position without quoting the input', async () => {
  await expect(parseInputYaml('a: 1\na: hidden\n')).rejects.toThrow(/^(?!.*hidden).*line 2/s);
});
