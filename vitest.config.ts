import { dirname, resolve } from 'node:path';
import type { Plugin } from 'vitest/node';
import { defineConfig } from 'vitest/config';
import { belongsTo } from './scripts/test-tools.mjs';
import { findAwsCli } from './test/support/aws/aws-cli.js';
import { ARCHIVE_SAMPLE } from './test/support/runner/archive-tests.js';
import { resetEnvironment } from './test/support/runner/environment.js';
import { listFollowerTests, FOLLOWER_SAMPLE } from './test/support/runner/follower-tests.js';
import { ImportGraph } from './test/support/runner/import-graph.js';
import { LongFirst } from './test/support/runner/long-first.js';
import { listNeeds } from './test/support/runner/needs.js';
import { Progress } from './test/support/runner/progress.js';
import { Summary } from './test/support/runner/summary.js';
import { isUsable } from './test/support/runner/temporary-place.js';
import { readFiles, type SourceFile } from './test/support/runner/tidy.js';

resetEnvironment(process.env);

/** Temporary files are in memory (test/support/runner/in-memory.ts), unless TMPDIR is set. */
const MEMORY = '/dev/shm';
if (!process.env['TMPDIR'] && isUsable(MEMORY)) process.env['TESTS_MEMORY'] = MEMORY;

/** Most code of tests is done before V8's optimizations have paid. Node 22 has other budgets. */
const WORKER_FLAGS = [
  '--no-parallel-scavenge',
  '--min-semi-space-size=16',
  '--no-turbo-inlining',
  ...(process.version.startsWith('v20.') ? ['--interrupt-budget=1000000'] : []),
];

type Kind = 'mocking' | 'alone' | 'sharing' | 'follower' | 'archive';

/** Set by `scripts/test --follower`. */
const isFollowerRun = Boolean(process.env['TESTS_FOLLOWER']);

/** Set by `scripts/test`: quick, slow, all, containers or archive. Without it, each file is run once. */
const RUN = process.env['TESTS_RUN'];

/**
 * Mocks belong to a process. A process also has one PKCS #11 module with one SOFTHSM2_CONF, so the
 * files that use it keep to themselves.
 */
function kindOf(graph: ImportGraph, { path, text }: SourceFile): Kind {
  if (/\bvi\.(?:mock|doMock)\(/.test(text)) return 'mocking';
  const loaded = graph.loadedWith(path);
  const isAlone = loaded.has('pkcs11js') || loaded.has('src/token/cryptoki.ts');
  return isAlone ? 'alone' : 'sharing';
}

function isWanted({ path }: SourceFile): boolean {
  if (RUN === 'archive') return ARCHIVE_SAMPLE.includes(path);
  return path.endsWith('.test.ts') && belongsTo(RUN || 'all', path);
}

/** The paths of the wanted tests, by their kind. */
function groupTests(): Readonly<Record<Kind, readonly string[]>> {
  const files = readFiles(import.meta.dirname, ['src', 'test']);
  const graph = new ImportGraph(files);
  const groups: Record<Kind, string[]> = {
    mocking: [],
    alone: [],
    sharing: [],
    follower: [],
    archive: [],
  };
  const wanted = isFollowerRun ? listFollowerTests(files, graph) : files.filter(isWanted);
  for (const file of wanted) groups[kindOf(graph, file)].push(file.path);
  // only the slow run installs etcd for a follower, and the tools that pack the archive
  if (!isFollowerRun && (RUN === 'slow' || RUN === 'all')) {
    groups.follower = [...FOLLOWER_SAMPLE];
    if (!process.env['TESTS_ARCHIVE']) groups.archive = [...ARCHIVE_SAMPLE];
  }
  return groups;
}

function survey() {
  const aws = findAwsCli();
  return { groups: groupTests(), aws, tags: listNeeds(aws) };
}

// vitest reads this file once more for each project
const shared = globalThis as { keyspanTests?: ReturnType<typeof survey> };
const { groups, aws, tags } = (shared.keyspanTests ??= survey());

const root = `${import.meta.dirname}/`;

/**
 * Tests load the compiled modules, as programs do: Node reads them in less than half the time that
 * Vite takes for their source, which only mocks need.
 */
const compiled: Plugin = {
  name: 'keyspan-compiled',
  enforce: 'pre',
  resolveId(specifier, importer) {
    if (!importer || !specifier.startsWith('.')) return undefined;
    const path = resolve(dirname(importer), specifier);
    return path.startsWith(`${root}src/`) ? path.replace(`${root}src/`, `${root}dist/`) : undefined;
  },
};

const group = (kind: Kind): { name: string; include: string[] } => ({
  name: kind,
  include: [...groups[kind]],
});

/**
 * Test files follow each other in one process, since its start and what it loads take longer than
 * most of them. Those with mocks run in processes of their own. Programs and
 * worker threads run compiled code, which is brought up to date first.
 */
export default defineConfig({
  test: {
    server: { deps: { external: [/\/dist\//] } },
    tags,
    reporters: ['minimal', new Progress(), new Summary()],
    globalSetup: ['test/support/runner/compile.ts'],
    setupFiles: [
      'test/support/runner/byte-equality.ts',
      'test/support/runner/coverage.ts',
      'test/support/runner/in-memory.ts',
      'test/support/runner/own-path.ts',
      'test/support/runner/seed.ts',
    ],
    env: {
      TESTS_MACHINE_PATH: process.env['PATH'] ?? '',
      // for HSM processes; tests in which the time of a hash matters set the default again
      KEYSPAN_PASSWORD_COST: '4',
      TESTS_AWS_CLI: aws ?? '',
      // a test that starts vitest again is not a part of this run
      TESTS_COUNTS: '',
      TESTS_RUN: '',
    },
    experimental: { fsModuleCache: true },
    pool: 'forks',
    // tests often wait for a timeout or a client's polling, so two cores need four workers
    maxWorkers: 4,
    execArgv: WORKER_FLAGS,
    testTimeout: 180_000,
    hookTimeout: 180_000,
    // what a test waits for may take long on a busy machine, and each poll adds to its load
    expect: { poll: { timeout: 40_000, interval: 120 } },
    sequence: { sequencer: LongFirst },
    projects: [
      { extends: true, test: group('mocking') },
      { extends: true, plugins: [compiled], test: { ...group('alone'), isolate: false } },
      { extends: true, plugins: [compiled], test: { ...group('sharing'), isolate: false } },
      {
        extends: true,
        plugins: [compiled],
        test: { ...group('follower'), env: { TESTS_FOLLOWER: '1' } },
      },
      {
        extends: true,
        plugins: [compiled],
        test: { ...group('archive'), setupFiles: ['test/support/runner/own-archive.ts'] },
      },
    ],
  },
});
