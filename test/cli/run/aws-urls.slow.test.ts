// @module-tag python
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { preventDownloads } from '../../../src/cli/run/aws-urls.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const URL = 'https://127.0.0.1:2';
const OFF = { cli_follow_urlparam: 'false' };
/** The AWS CLI reads its profiles with this function. */
const READ_PROFILES = `import json, sys, botocore.configloader
print(json.dumps(botocore.configloader.load_config(sys.argv[1])['profiles']))`;

test.each<[string, string, string[], object]>([
  ['no profile', '', [], { default: OFF }],
  [
    'indented lines',
    '  [default]\n  output = text\n  [profile other]\n  output = json',
    [],
    { default: { output: 'text', ...OFF }, other: { output: 'json' } },
  ],
  [
    'a named profile with nested settings',
    '[default]\r\n[profile "my job"]\r\ns3 =\r\n  addressing_style = path',
    ['--profile=my job'],
    { default: {}, 'my job': { s3: { addressing_style: 'path' }, ...OFF } },
  ],
  [
    "the user's own choice",
    '[default]\ncli_follow_urlparam = true\n',
    [],
    { default: { cli_follow_urlparam: 'true' } },
  ],
])('a configuration with %s keeps its settings', (_, text, args, profiles) => {
  const AWS_CONFIG_FILE = join(temporaryDirectory(), 'config');
  writeFileSync(AWS_CONFIG_FILE, text);
  using config = preventDownloads([...args, `--description=${URL}`], { AWS_CONFIG_FILE });
  const read = execFileSync('python3', ['-c', READ_PROFILES, config.path], { encoding: 'utf8' });
  expect(JSON.parse(read)).toEqual(profiles);
});

test.each([
  `--endpoint-url ${URL} kms list-keys`,
  `configure set endpoint_url ${URL}`,
  `kms create-key --policy ${URL}`,
])('aws %s uses the real configuration', (command) =>
  expect(preventDownloads(command.split(' '), {})).toBeUndefined(),
);
