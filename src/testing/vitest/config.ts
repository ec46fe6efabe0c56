import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { packageFile } from '../../core/package-file.js';
import { line } from '../../core/text/printable-text.js';
import type { RoutingOptions } from '../../installation/routing/service-endpoints.js';
import { FLAGS, formatFlag } from '../../settings/flags.js';
import { requireCurrentNode } from '../current-node.js';
import { refuseUnknownOptions } from '../option-names.js';
import type { KeyspanOptions } from '../start.js';
import { leaveOutFiles, type Project } from './chosen-tests.js';
import { ARGUMENTS, type Arguments } from './handover.js';

/** These need an installation that outlasts the tests. */
type PersistentOption =
  | 'adoptStore'
  | 'advertise'
  | 'join'
  | 'machine'
  | 'recover'
  | 'shared'
  | 'store'
  | 'zone';

/** The installation's settings, and the options below. Paths are relative to the project's root. */
export interface VitestOptions
  extends Omit<KeyspanOptions, 'seed' | 'clock' | 'faults' | PersistentOption>, RoutingOptions {
  /** the path of a seed file */
  readonly seed?: string;
  /** always starts a new installation, instead of reusing one that is already running */
  readonly separate?: boolean;
}

/** A Vitest plugin. This type works with every version of Vite. */
export interface VitestPlugin {
  readonly name: string;
  readonly config: (config: object) => void;
}

/** The settings of vitest that the plugin changes. */
interface TestConfig {
  globalSetup?: string | string[];
  setupFiles?: string | string[];
  provide?: { [ARGUMENTS]?: Arguments };
  testTimeout?: number;
  hookTimeout?: number;
  sharedViteServer?: boolean;
  browser?: { enabled?: boolean };
  server?: { deps?: { inline?: true | (string | RegExp)[] } };
}

interface PluginContext {
  readonly project: Project & { config: TestConfig };
  readonly vitest: { readonly version: string };
}

/** the first version with `TestRunner` */
const OLDEST_VITEST = '4.1';
const GLOBAL_SETUP = 'dist/library/vitest-global-setup.mjs';
const SETUP_FILE = 'dist/library/vitest-setup.mjs';
/** Vite gives this module the running vitest, whereas Node.js might find another copy or none. */
const FIXTURES = /\/dist\/library\/vitest\.mjs$/;

/**
 * Returns a Vitest plugin that starts Keyspan and points every test at it: `plugins: [keyspan({
 * hsms: 2 })]`.
 * @throws KeyspanError KeyspanUsage if an option is unknown or has the wrong type
 */
export function keyspan(options: VitestOptions = {}): VitestPlugin {
  requireCurrentNode();
  refuseUnknownOptions(options, ['separate', 'perService', 'except', 'with', 'keepAws']);
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const words = Object.fromEntries(given.map(([name, value]) => [name, formatOption(name, value)]));
  const plugin = {
    name: 'keyspan',
    config: (config: { test?: TestConfig }) => addKit((config.test ??= {}), words),
    configureVitest: ({ project, vitest }: PluginContext) => {
      requireCurrentVitest(vitest.version);
      // the command line can switch to a browser after `config` has run
      if (project.config.browser?.enabled) removeKit(project.config);
      leaveOutFiles(project);
    },
  };
  return plugin;
}

function requireCurrentVitest(version: string): void {
  if (version.localeCompare(OLDEST_VITEST, 'en', { numeric: true }) >= 0) return;
  const message =
    line`vitest ${version} is too old for Keyspan's plugin, ` +
    line`which needs ${OLDEST_VITEST} or newer. ` +
    'Run: npm install --save-dev vitest@latest';
  throw new KeyspanError('KeyspanConfig', message);
}

/** It changes the settings in place, because Vite would put returned files after the project's. */
function addKit(test: TestConfig, words: Arguments): void {
  // the kit's code needs Node.js
  if (test.browser?.enabled) return;
  // a project that extends the root's configuration gets both plugins, and its own options win
  const inherited = test.provide?.[ARGUMENTS];
  test.provide = { ...test.provide, [ARGUMENTS]: { ...inherited, ...words } };
  if (inherited) return;
  test.globalSetup = [packageFile(GLOBAL_SETUP), test.globalSetup ?? []].flat();
  test.setupFiles = [packageFile(SETUP_FILE), test.setupFiles ?? []].flat();
  // a project that shares the root's server gets the root's settings without any plugin's changes
  test.sharedViteServer = false;
  // a test's time includes its wait for the tests of other workers
  test.testTimeout ??= LIMITS.vitest_test_timeout_ms;
  test.hookTimeout ??= LIMITS.vitest_test_timeout_ms;
  const deps = ((test.server ??= {}).deps ??= {});
  if (deps.inline !== true) deps.inline = [FIXTURES, ...(deps.inline ?? [])];
}

function removeKit(test: TestConfig): void {
  const omit = (file: string, files: string | string[] = []): string[] =>
    [files].flat().filter((path) => path !== packageFile(file));
  test.globalSetup = omit(GLOBAL_SETUP, test.globalSetup);
  test.setupFiles = omit(SETUP_FILE, test.setupFiles);
}

/** The engine checks the values, as it does for every kit. */
function formatOption(name: string, value: unknown): string[] {
  const flag = FLAGS.find(({ option }) => option === name);
  const isSwitch = flag ? flag.type.kind === 'switch' : typeof value === 'boolean';
  const values = [value].flat();
  if (!(isSwitch ? typeof value === 'boolean' : values.every(isWord))) {
    const expected = isSwitch ? 'true or false' : 'a string or a number';
    throw new KeyspanError('KeyspanUsage', line`Keyspan's option ${name} must be ${expected}.`);
  }
  if (name === 'faults' && !value)
    throw new KeyspanError('KeyspanUsage', "A kit cannot switch off Keyspan's option faults.");
  if (flag) return formatFlag(flag, value);
  const long = `--${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
  if (isSwitch) return value ? [long] : [];
  return values.flatMap((item) => [long, String(item)]);
}

const isWord = (value: unknown): boolean => typeof value === 'string' || typeof value === 'number';
