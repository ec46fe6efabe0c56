#!/usr/bin/env node
import { once } from 'node:events';
import { closeSync, readdirSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { KeyspanError } from '../core/errors.js';
import { unwrapError } from '../core/errors/suppressed.js';
import { tryOr } from '../core/fallback.js';
import { cacheCompiledCode } from '../core/packaging/code-cache.js';
import { findHome } from '../home/find-home.js';
import { STOP_SIGNAL } from '../home/home-processes.js';
import { dismiss, warm } from '../cluster/supervision/process-pool.js';
import type { DaemonConfig } from './config.js';
import type { OpenedHome } from './open-home.js';

/**
 * The daemon's entry point. It loads very little and launches the HSM processes first, so that they
 * start up while the rest of the daemon's code loads.
 */
const argv = process.argv.slice(2);

const getOption = (name: string): string | undefined => {
  const at = argv.indexOf(name);
  return at < 0 ? undefined : argv[at + 1];
};

/** more processes would only slow each other down */
const WARM_MAX = 16;

/** Guesses the number of HSMs in this home. A wrong guess only costs time. */
function guessHsms(): number {
  try {
    // the name of a token that was set aside has a dot
    const names = readdirSync(findHome(getOption('--home')).hsms);
    return names.filter((name) => !name.includes('.')).length;
  } catch {
    return argv.includes('--no-cluster')
      ? 0
      : Number(getOption('--hsms') ?? process.env['KEYSPAN_HSMS']) || 3;
  }
}

/** The path of the log, for a start that may have failed before its settings were read. */
function findLog(): string | undefined {
  return tryOr(() => findHome(getOption('--home')).daemonLog, undefined);
}

function report(message: object, option = '--ready-fd'): void {
  const fd = Number(getOption(option) ?? -1);
  if (fd < 0) return;
  try {
    writeSync(fd, `${JSON.stringify(message)}\n`);
    if (option === '--ready-fd') closeSync(fd);
  } catch {
    // the parent process has exited
  }
}

/**
 * Stops the daemon when its owning process closes its end of the lifeline. The operating system
 * also closes it if that process is killed.
 */
function watchLifeline(end: () => void): void {
  const fd = Number(getOption('--lifeline-fd') ?? -1);
  if (fd < 0) return;
  const lifeline = new Socket({ fd, readable: true, writable: false });
  lifeline.on('error', () => undefined).once('close', end);
  lifeline.resume().unref();
}

async function run(config: DaemonConfig, opening: Promise<OpenedHome>): Promise<number> {
  const [{ startDaemon }, { endWithStore }, { openLog }] = await Promise.all([
    import('./daemon.js'),
    import('./home/store-failure.js'),
    import('../core/logs/log.js'),
  ]);
  const log = openLog({ name: 'daemon', path: config.home.daemonLog });
  const ending = new AbortController();
  const end = (): void => ending.abort();
  process.once('SIGTERM', end).once('SIGINT', end).on(STOP_SIGNAL, end);
  watchLifeline(end);
  const opened = await opening;
  const tellOwner = (text: string): void => report({ text }, '--closing-fd');
  if ('store' in opened.parts) endWithStore(opened.parts, { log, ending, tellOwner });
  const daemon = await startDaemon(config, log, ending, opened, tellOwner);
  const status = await daemon.status();
  report({ ready: status, warnings: daemon.warnings });
  await dismiss();
  log.info({ cluster: status.cluster?.id, endpoints: status.endpoints }, 'the daemon is ready');
  if (!ending.signal.aborted) await once(ending.signal, 'abort');
  log.info('the daemon is stopping');
  await daemon.stop();
  report({ leniencies: daemon.leniencies }, '--closing-fd');
  return ending.signal.reason instanceof KeyspanError ? 1 : 0;
}

/** For `keyspan restart`: reports whether a start is likely to work, without starting anything. */
async function check(): Promise<number> {
  const [{ readConfig }, { tryStart }] = await Promise.all([
    import('./config.js'),
    import('./trial-start.js'),
  ]);
  await tryStart(await readConfig(argv));
  report({ ready: {} });
  return 0;
}

async function main(): Promise<number> {
  const isCheck = argv.includes('--check');
  try {
    if (isCheck) return await check();
    warm(Math.min(guessHsms() || 0, WARM_MAX));
    cacheCompiledCode();
    const [{ readConfig }, { openHome }] = await Promise.all([
      import('./config.js'),
      import('./open-home.js'),
    ]);
    const config = await readConfig(argv);
    return await run(config, openHome(config));
  } catch (thrown) {
    const error = unwrapError(thrown);
    await dismiss();
    const known = error instanceof KeyspanError;
    const code = known ? error.code : 'InternalFailure';
    const message = error instanceof Error ? error.message : 'unknown';
    report({ failed: { code, message, detail: known ? error.detail : undefined } });
    // the log belongs to the daemon that is running
    if (isCheck) return 1;
    const { openLog } = await import('../core/logs/log.js');
    openLog({ name: 'daemon', path: findLog() }).fatal(
      { err: error },
      'the daemon could not start',
    );
    return 1;
  }
}

// no top-level await, because scripts/build/pack.mjs builds CommonJS
void main().then((code) => process.exit(code));
