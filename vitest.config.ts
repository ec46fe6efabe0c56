import { accessSync, constants, existsSync, readFileSync, statfsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { defineConfig } from 'vitest/config';
import type { Plugin } from 'vitest/node';
import { findMode } from './scripts/testing/modes.mjs';
import { findAwsCli, findChrome, isDebianAwsCli } from './scripts/testing/programs.mjs';
import { listTests, read, TOOL_LINES } from './scripts/testing/test-files.mjs';
import { tryOr } from './src/core/fallback.js';
import { resetEnvironment } from './test/support/runner/environment.js';
import { LongFirst } from './test/support/runner/long-first.js';

// Node.js reads these certificates whenever it starts, which triples the CPU time of that. Only npm
// needs them, behind a proxy with a CA of its own.
const caCertificates = process.env['NODE_EXTRA_CA_CERTS'];
resetEnvironment(process.env);

const canMountImages = (): boolean => process.getuid?.() === 0 && existsSync('/dev/loop-control');

/** All tags (test/README.md, "Tags"). A test is skipped if the machine does not meet its need. */
function listTags(aws: string | undefined, chrome: string | undefined) {
  const needs = [
    ['aws-cli', aws, 'version 2 of the AWS CLI is not on the PATH'],
    ['debian-aws-cli', isDebianAwsCli(aws), "it reads files of Debian's package awscli"],
    ['chrome', chrome, 'neither Chromium nor Chrome is on the PATH'],
    ['linux', process.platform === 'linux', 'it needs Linux'],
    ['debian', existsSync('/usr/bin/apt-get'), 'it needs Debian or Ubuntu'],
    ['loop-disk', canMountImages(), 'it needs root and loop devices'],
  ] as const;
  const names = [
    ...TOOL_LINES.map(({ tag }) => tag),
    'disk',
    'archive',
    'archive-sample',
    'follower-sample',
    'packaging',
    'long',
  ];
  const tags = new Map<string, object>(names.map((name) => [name, { name }]));
  for (const [name, isMet, description] of needs) {
    tags.set(name, { name, description, ...(!isMet && { skip: true }) });
  }
  return [...tags.values()];
}

/** A run needs about 0.1 GiB, and executes its files. A container has 64 MiB in /dev/shm. */
function findMemoryFolder(folder = '/dev/shm'): string | undefined {
  const { bavail, bsize } = statfsSync(folder);
  accessSync(folder, constants.W_OK);
  const isExecutable = !new RegExp(` ${folder} .*noexec`).test(
    readFileSync('/proc/mounts', 'utf8'),
  );
  return isExecutable && bavail * bsize >= 512 << 20 ? folder : undefined;
}

/**
 * Tests load the compiled modules, as programs do: Node reads them in less than half the time that
 * Vite takes for their source, which only mocks need.
 */
const source = `${import.meta.dirname}/src/`;
const compiled: Plugin = {
  name: 'keyspan-compiled',
  enforce: 'pre',
  resolveId(specifier, importer) {
    const path = importer && specifier.startsWith('.') ? resolve(dirname(importer), specifier) : '';
    return path.startsWith(source) ? resolve(source, '../dist', path.slice(source.length)) : null;
  },
};

// vitest shuffles files only if the configuration has no sequencer
const isShuffled = process.argv.some((word) => word.startsWith('--sequence.shuffle'));

const SETUP = 'test/support/runner/setup.ts';
const COMMON = {
  server: { deps: { external: [/\/dist\//] } },
  setupFiles: [SETUP],
  // `test.only` would leave out the file's other tests without a word
  allowOnly: false,
  // for HSM processes; tests in which the time of a hash matters set the default again
  env: { KEYSPAN_PASSWORD_COST: '4' },
  fsModuleCache: true,
  // most code of tests is done before V8's optimizations have paid
  execArgv: ['--no-parallel-scavenge', '--min-semi-space-size=16', '--no-turbo-inlining'],
  testTimeout: 180_000,
  hookTimeout: 180_000,
  // what a test waits for may take long on a busy machine, and each poll adds to its load
  expect: { poll: { timeout: 40_000, interval: 120 } },
};

export default defineConfig(({ mode: modeName }) => {
  const mode = findMode(modeName);
  const select = (selector?: (test: string) => boolean): string[] =>
    selector ? listTests().filter(selector) : [];
  const tests = select(mode.runs);
  const [awsCli, chrome] = modeName === 'default' ? [] : [findAwsCli(), findChrome()];
  const provide = {
    awsCli,
    caCertificates,
    machinePath: process.env['PATH'],
    memoryFolder: process.env['TMPDIR'] ? undefined : tryOr(findMemoryFolder, undefined),
    isExhaustive: mode.isExhaustive === true,
    isThroughFollower: mode.isThroughFollower === true,
  };
  const project = (name: string, include: string[], more: object = {}) => ({
    plugins: name === 'mocks' ? [] : [compiled],
    test: { ...COMMON, name, include, provide, ...more },
  });
  const hasMocks = (test: string): boolean => /\bvi\.(?:mock|doMock)\(/.test(read(test));
  const withoutMocks = tests.filter((test) => !hasMocks(test));
  return {
    test: {
      tags: listTags(awsCli, chrome),
      // tests often wait for a timeout or a client's polling, so two cores need four workers
      maxWorkers: 4,
      reporters: ['minimal', './test/support/runner/summary.ts'],
      globalSetup: ['test/support/runner/compile.ts'],
      sequence: isShuffled ? {} : { sequencer: LongFirst },
      projects: [
        // starting a process and loading its modules take longer than most files
        project('main', withoutMocks, { isolate: false }),
        project('mocks', tests.filter(hasMocks)),
        project('through-follower', select(mode.repeatsThroughFollower), {
          provide: { ...provide, isThroughFollower: true },
        }),
        project('with-archive', select(mode.repeatsWithArchive), {
          setupFiles: [SETUP, 'test/support/runner/own-archive.ts'],
        }),
      ],
    },
  };
});
