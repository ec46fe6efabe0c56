import { execFileSync, spawn, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';
import { javaOptions } from '../programs/java.js';
import { RunningCommand } from '../daemon/run-directory.js';
import { testedFile, testedNode } from '../daemon/tested-copy.js';

/** The code blocks of a page, grouped by the heading above them. */
export function blocksByHeading(page: string, language: string): ReadonlyMap<string, string[]> {
  const blocks = new Map<string, string[]>();
  let heading = '';
  let block: string[] | undefined;
  let isWanted = false;
  for (const line of readFileSync(packageFile(page), 'utf8').split('\n')) {
    if (block && line === '```') {
      if (isWanted) blocks.set(heading, [...(blocks.get(heading) ?? []), block.join('\n')]);
      block = undefined;
    } else if (block) block.push(line);
    else if (line.startsWith('```')) {
      block = [];
      isWanted = line === `\`\`\`${language}`;
    } else if (line.startsWith('#')) heading = line.replace(/^#+ /, '');
  }
  return blocks;
}

/** Returns a function that finds a page's shell recipes by heading and index. */
export function loadRecipes(page: string): (heading: string, at?: number) => string {
  const recipes = blocksByHeading(page, 'sh');
  return (heading, at = 0) => {
    const found = recipes.get(heading)?.[at];
    if (found === undefined) throw new Error(`${page} has no recipe ${heading}`);
    return found;
  };
}

/**
 * p11-kit's module folders for one user and for the whole machine. Applications that run as root
 * read only the latter.
 */
const USER_MODULES = '~/.config/pkcs11/modules';
const SYSTEM_MODULES = '/etc/pkcs11/modules';

/**
 * matches the notice that Java prints about its options, which is not part of any recipe's output
 */
const JAVA_NOTICE = /^Picked up JAVA_TOOL_OPTIONS: .*\n/gm;

/** A folder to run recipes in, with `keyspan` and its modules set up as for a new user. */
export class RecipeFolder implements Disposable {
  readonly path = mkdtempSync(join(tmpdir(), 'keyspan-recipe-'));
  readonly #home: string;
  #variables: string | undefined;

  /** @param module the module that applications load: Keyspan's own, or p11-kit's client */
  constructor(home: string, module: 'own' | 'stock' = 'own') {
    this.#home = home;
    const program = testedFile('dist/cli/keyspan.cjs');
    const choice =
      module === 'own' ? '' : 'case "$2" in env | config) set -- "$@" --stock ;; esac\n';
    const command = `${choice}exec '${testedNode()}' '${program}' "$@"\n`;
    this.write('keyspan', `#!/bin/sh\n${command}`);
    symlinkSync(packageFile('node_modules'), join(this.path, 'node_modules'));
  }

  get environment(): NodeJS.ProcessEnv {
    const { PATH = '' } = process.env;
    return { ...process.env, KEYSPAN_HOME: this.#home, PATH: `${this.path}:${PATH}` };
  }

  #environmentFor(script: string): NodeJS.ProcessEnv {
    const isOfJava = /\b(?:java|jar|keytool)/i.test(script);
    return { ...this.environment, ...(isOfJava && { JAVA_TOOL_OPTIONS: javaOptions() }) };
  }

  /**
   * Prefixes a script with the variables that the page's first line sets. They are fetched only
   * once, because they never change.
   */
  #afterFirstLine(script: string): string {
    const options = { cwd: this.path, env: this.environment, encoding: 'utf8' } as const;
    this.#variables ??= execFileSync('keyspan', ['pkcs11', 'env'], options);
    return `set -euo pipefail\n${this.#variables}\n${script}\n`;
  }

  /** Starts a script in the background. */
  start(script: string): RunningCommand {
    const options = { cwd: this.path, env: this.#environmentFor(script) };
    return new RunningCommand(spawn('bash', ['-c', this.#afterFirstLine(script)], options));
  }

  /**
   * Runs a script and returns its stdout and stderr.
   * @throws Error with that output, if the script fails
   */
  run(script: string): string {
    const whole = this.#afterFirstLine(`exec 2>&1\n${script}`);
    try {
      const told = execFileSync('bash', ['-c', whole], {
        cwd: this.path,
        env: this.#environmentFor(script),
        encoding: 'utf8',
        // more than the slowest recipe needs on a busy machine
        timeout: 150_000,
        stdio: ['ignore', 'pipe', 'pipe'],
      });
      return told.replaceAll(JAVA_NOTICE, '');
    } catch (error) {
      const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
      throw new Error(`${script}\n${stdout}${stderr}`, { cause: error });
    }
  }

  /**
   * Like `run`, but with a separate home directory. p11-kit ignores root's home, so for root the
   * modules are put into the machine-wide folder instead: in a private mount namespace if root may
   * create one (in a container it may not), otherwise in the real folder for as long as the script
   * runs.
   */
  runAtHome(script: string): string {
    this.write('at-home.sh', `set -euo pipefail\n${script}\n`);
    const [fresh, run] = ['rm -rf ~ && mkdir -p ~/.config/pkcs11/modules', 'bash at-home.sh'];
    const start = ['export HOME=$PWD/at-home', 'unset XDG_CONFIG_HOME', fresh];
    if (process.getuid?.() !== 0) return this.run([...start, run].join('\n'));
    const canUnshare = spawnSync('unshare', ['--mount', 'true']).status === 0;
    const covered = `mount --bind ~/.config/pkcs11/modules ${SYSTEM_MODULES}`;
    mkdirSync(SYSTEM_MODULES, { recursive: true });
    if (canUnshare) {
      return this.run([...start, `unshare --mount bash -c '${covered} && exec ${run}'`].join('\n'));
    }
    const own = join(SYSTEM_MODULES, 'keyspan.module');
    if (existsSync(own)) throw new Error(`${own} already exists, and this test would replace it`);
    this.write(
      'at-home.sh',
      `set -euo pipefail\n${script.replaceAll(USER_MODULES, SYSTEM_MODULES)}\n`,
    );
    try {
      return this.run([...start, run].join('\n'));
    } finally {
      rmSync(own, { force: true });
    }
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.path, name), text, { mode: 0o700 });
  }

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}
