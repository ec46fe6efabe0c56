import { appendFileSync, cpSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { ARTIFACTS, type Artifact } from '../../src/native-files/artifacts.js';
import { writeDigest } from '../../src/native-files/build.js';
import { compileC } from '../../src/native-files/compiler.js';
import { findArtifact, provideArtifact } from '../../src/native-files/lookup.js';
import { currentPlatform } from '../../src/native-files/platform.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** The tests replace this row of the table by a library that compiles in an instant. */
const NAME = 'module';
const { [NAME]: original } = ARTIFACTS;

afterEach(() => {
  vi.unstubAllEnvs();
  Object.assign(ARTIFACTS, { [NAME]: original });
});

function setUp(fields: Partial<Artifact> = {}): { source: string; root: string; path: string } {
  const [folder, root] = [temporaryDirectory(), temporaryDirectory()];
  const source = join(folder, 'small.c');
  writeFileSync(source, 'int answer(void) { return 42; }\n');
  const row = { file: 'small.so', title: 'the library', sources: [folder], build: compileC };
  Object.assign(ARTIFACTS, { [NAME]: { ...row, ...fields } });
  return { source, root, path: join(root, currentPlatform(), row.file) };
}

function hideCompilers(): void {
  vi.stubEnv('PATH', '');
  vi.stubEnv('CC', '');
}

test('a file is compiled once, and is found again whatever its place and timestamp', async () => {
  const { root, path } = setUp();
  expect(findArtifact(NAME, [root])).toBeUndefined();
  expect(await provideArtifact(NAME, [root])).toBe(path);
  hideCompilers();
  const copy = temporaryDirectory();
  cpSync(root, copy, { recursive: true });
  utimesSync(path.replace(root, copy), 1, 1);
  expect(await provideArtifact(NAME, [copy, root])).toBe(path.replace(root, copy));
});

test('a file is out of date when its sources or flags change', async () => {
  const { source, root, path } = setUp();
  await provideArtifact(NAME, [root]);
  appendFileSync(source, 'int another;\n');
  expect(findArtifact(NAME, [root])).toBeUndefined();
  expect(await provideArtifact(NAME, [root])).toBe(path);
  Object.assign(ARTIFACTS[NAME], { flags: ['-DOTHER'] });
  expect(findArtifact(NAME, [root])).toBeUndefined();
});

test("a file goes to the user's folder if the package cannot be written to", async () => {
  const { source, root, path } = setUp();
  const readOnly = join(source, 'not-a-folder');
  expect(await provideArtifact(NAME, [readOnly, root])).toBe(path);
  await expect(provideArtifact(NAME, [readOnly])).rejects.toThrow(/set XDG_DATA_HOME/);
});

const MACHINE_OFFSET = 18;
const SPARC = 43;

test.each([
  {
    what: 'truncated',
    spoil: (bytes: Buffer) => bytes.subarray(0, 5_000),
    isPacked: false,
    reason: /small\.so is damaged or out of date\./,
  },
  {
    what: 'for another processor',
    spoil: (bytes: Buffer) => Buffer.from(bytes).fill(SPARC, MACHINE_OFFSET, MACHINE_OFFSET + 1),
    isPacked: true,
    reason: /small\.so cannot be loaded on this system/,
  },
  {
    what: 'for a newer libc',
    spoil: (bytes: Buffer) =>
      Buffer.from(bytes.toString('latin1').replaceAll('GLIBC_2.', 'GLIBC_9.'), 'latin1'),
    isPacked: true,
    reason: /small\.so cannot be loaded on this system \(.*GLIBC_9/,
  },
])('a file that is $what is explained, or compiled again', async ({ spoil, isPacked, reason }) => {
  const { source, root, path } = setUp();
  appendFileSync(source, 'int getpid(void);\nint (*id)(void) = getpid;\n');
  await provideArtifact(NAME, [root]);
  const { size } = statSync(path);
  writeFileSync(path, spoil(readFileSync(path)));
  if (isPacked) writeDigest(ARTIFACTS[NAME], path);
  hideCompilers();
  const refused = expect(provideArtifact(NAME, [root])).rejects;
  await refused.toThrow(reason);
  await refused.toThrow('Building the library needs a C compiler: install gcc');
  vi.unstubAllEnvs();
  expect(statSync(await provideArtifact(NAME, [root])).size).toBe(size);
  expect(findArtifact(NAME, [root])).toBe(path);
});

test('a portable file serves all platforms, and is not loaded', async () => {
  const { root } = setUp({
    isPortable: true,
    build: ({ output }) => Promise.resolve(writeFileSync(output, 'not a library')),
  });
  expect(await provideArtifact(NAME, [root])).toBe(join(root, 'any', 'small.so'));
});

test('a file for other platforms is refused', async () => {
  const { root } = setUp({ platforms: /^plan9-/ });
  const message = `Keyspan does not have the library for ${currentPlatform()}.`;
  await expect(provideArtifact(NAME, [root])).rejects.toThrow(message);
});
