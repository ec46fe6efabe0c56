import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { JAVA_TABLES_FOLDER } from '../../src/core/native/artifacts.js';
import { packageFile } from '../../src/core/package-file.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { javaOptions } from '../support/programs/java.js';
import { readFiles } from '../support/runner/tidy.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const root = packageFile('.').replace(/\/$/, '');
const listSources = (...folders: string[]): string[] =>
  readFiles(root, folders)
    .map(({ path }) => path)
    .filter((path) => path.endsWith('.java'));

test('the provider compiles for Java 8 without a warning', () => {
  // newer JDKs warn about --release 8 itself
  const flags = ['--release', '8', '-Xlint:all,-options', '-Werror'];
  const quick = javaOptions()
    .split(' ')
    .map((option) => `-J${option}`);
  const args = [
    ...quick,
    ...flags,
    '-d',
    temporaryDirectory(),
    ...listSources('java', JAVA_TABLES_FOLDER),
  ];
  expect(spawnSync('javac', args, { cwd: root, encoding: 'utf8' })).toMatchObject({
    status: 0,
    stderr: '',
  });
});

test(
  'the Java sources are formatted by google-java-format',
  () => {
    const formatter = condaPackages('google-java-format=1.35.0');
    const jar = join(formatter, 'libexec/google-java-format/google-java-format.jar');
    // its package may come with a JDK that is too old for it
    const java = join(condaPackages('openjdk'), 'lib/jvm/bin/java');
    const sources = listSources('java', 'test/java', 'examples/java', 'scripts');
    const args = [
      '-XX:TieredStopAtLevel=1',
      '-XX:+UseSerialGC',
      '-jar',
      jar,
      '--dry-run',
      ...sources,
    ];
    const result = spawnSync(java, args, { cwd: root, encoding: 'utf8' });
    expect(result).toMatchObject({ status: 0, stdout: '' });
  },
  INSTALL_TIMEOUT_MS,
);
