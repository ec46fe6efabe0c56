import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { deadlineIn } from '../../../src/core/deadline.js';
import { packageFile } from '../../../src/core/package-file.js';
import { HeartbeatMonitor } from '../../../src/cluster/supervision/heartbeat-monitor.js';
import { dismiss, takeProcess, warm } from '../../../src/cluster/supervision/process-pool.js';
import { startTime } from '../../../src/core/processes/process-identity.js';
import { killLeftover } from '../../../src/cluster/supervision/process.js';
import { HsmHost, soon, type TestHsm } from '../../support/hsm/hsm-host.js';

const POLLING = { timeout: 30_000, interval: 20 };

let host: HsmHost;
beforeAll(async () => {
  host = await HsmHost.open();
});
afterAll(() => host[Symbol.asyncDispose]());
afterEach(() => Promise.all(host.hsms.map((hsm) => hsm.kill())));

const getPid = (hsm: TestHsm): number => hsm.process?.pid ?? 0;
const pidFile = (hsm: TestHsm): string => join(hsm.launch.directory, 'pid');
const isGone = (pid: number): boolean => startTime(pid) === undefined;
/** the state of a process, as a letter from proc(5) */
const readProcessState = (pid: number): string | undefined =>
  readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.[0];

describe('an HSM process', () => {
  test('starts concurrently with others, each with its own token', async () => {
    const three = [host.newHsm(), host.newHsm(), host.newHsm()];
    await Promise.all(three.map((hsm) => hsm.start()));
    expect(new Set(three.map(({ serial }) => serial)).size).toBe(3);
    expect(new Set(three.map(getPid)).size).toBe(3);
    for (const hsm of three) {
      const { pid } = JSON.parse(readFileSync(pidFile(hsm), 'utf8')) as { pid: number };
      expect(pid).toBe(getPid(hsm));
      expect((await hsm.connect()).peer.hsm).toBe(hsm.id);
    }
    const pids = three.map(getPid);
    await Promise.all(three.map(async (hsm) => await hsm.process?.stop(deadlineIn(30_000))));
    expect(pids.every(isGone)).toBe(true);
    expect(three.some((hsm) => existsSync(pidFile(hsm)))).toBe(false);
    expect(three.map(({ happened }) => happened)).toEqual([['exited'], ['exited'], ['exited']]);
  });

  test('is reported silent while stopped, and responsive again after it resumes', async () => {
    const hsm = await host.newHsm().start();
    hsm.process?.watchHeartbeat();
    const pid = getPid(hsm);
    hsm.process?.signal('SIGSTOP');
    await expect.poll(() => hsm.happened, POLLING).toEqual(['silent']);
    hsm.process?.signal('SIGCONT');
    await expect.poll(() => hsm.happened, POLLING).toEqual(['silent', 'heard']);
    expect(getPid(hsm)).toBe(pid);
  });

  test('is not checked while it is idle, but again as soon as it is stopped', async () => {
    const hsm = await host.newHsm().start();
    hsm.process?.watchHeartbeat();
    const rest = vi.spyOn(HeartbeatMonitor.prototype, 'rest');
    onTestFinished(() => rest.mockRestore());
    await expect.poll(() => rest.mock.calls.length, POLLING).toBeGreaterThan(0);
    const signalled = once(process, 'SIGCHLD');
    process.kill(getPid(hsm), 'SIGSTOP');
    await signalled;
    // during a rest, this is 0
    expect(hsm.process?.silentMs).toBeGreaterThan(0);
  });

  test('is killed if it is stopped and does not exit by the deadline', async () => {
    const hsm = await host.newHsm().start();
    const pid = getPid(hsm);
    hsm.process?.signal('SIGSTOP');
    await hsm.process?.stop(deadlineIn(200));
    expect(isGone(pid)).toBe(true);
  });

  test('opens only its own token', async () => {
    const hsm = await host.newHsm().start();
    await hsm.kill();
    const { serial } = hsm;
    await hsm.start();
    expect(hsm.serial).toBe(serial);
    await hsm.kill();
    expect(await hsm.launched({ serial: '0123456789abcdef' })).toMatchObject({
      failed: 'HsmDeviceError',
    });
    const stranger = host.newHsm();
    expect(await stranger.launched({ serial })).toMatchObject({ failed: 'HsmDeviceError' });
    expect(readdirSync(join(stranger.launch.directory, 'tokens'))).toEqual([]);
  });

  test('starts even if the daemon died before it stored the serial number', async () => {
    const hsm = await host.newHsm().start();
    const { serial } = hsm;
    await hsm.kill();
    hsm.serial = null;
    await hsm.start();
    expect(hsm.serial).toBe(serial);
  });

  test('quarantines an unfinished token and creates another', async () => {
    const hsm = host.newHsm();
    const unfinished = join(hsm.launch.directory, 'tokens', 'unfinished');
    mkdirSync(unfinished, { recursive: true });
    writeFileSync(join(unfinished, 'token.object'), Buffer.alloc(40));
    await hsm.start();
    expect(readdirSync(join(hsm.launch.directory, 'tokens'))).not.toContain('unfinished');
    const [aside] = readdirSync(join(hsm.launch.directory, 'torn'));
    expect(aside).toMatch(/^(unfinished|token)/);
  });

  test('reports why it cannot serve, and exits', async () => {
    const hsm = host.newHsm();
    const line = await hsm.launched({ socket: join(host.folder, 'no', 'such', 'folder.sock') });
    expect(line).toMatchObject({
      failed: 'HsmDeviceError',
      message: expect.stringContaining('listen'),
    });
    await hsm.exited();
  });
});

describe('closing the pipe to the daemon', () => {
  test('stops a process that is serving', async () => {
    const hsm = host.newHsm();
    const child = takeProcess();
    onTestFinished(() => void child.kill('SIGKILL'));
    child.stdin?.write(`${JSON.stringify(hsm.launch)}\n`);
    const exit = once(child, 'exit');
    const [line] = (await soon(
      once(child.stdout as NodeJS.ReadableStream, 'data'),
      'a line of output',
    )) as [Buffer];
    expect(JSON.parse(line.toString())).toHaveProperty('listening', true);
    child.stdin?.end();
    expect(await soon(exit, 'the process to exit')).toEqual([0, null]);
  });

  test('stops a process that has not received a launch line', async () => {
    warm(2);
    const child = takeProcess();
    onTestFinished(() => void child.kill('SIGKILL'));
    expect(child.pid).toBeGreaterThan(0);
    const exit = once(child, 'exit');
    child.stdin?.end();
    expect(await soon(exit, 'the process to exit')).toEqual([1, null]);
    // the other pre-started process is still available; kill it, since nobody will use it
    const other = takeProcess();
    const killed = once(other, 'exit');
    other.kill('SIGKILL');
    expect(await soon(killed, 'the process to exit')).toEqual([null, 'SIGKILL']);
    await dismiss();
  });

  test('is not needed for unused processes, which are gone once dismissed', async () => {
    const listChildren = (): string[] =>
      readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').split(' ');
    const before = listChildren();
    const listNew = (): string[] => listChildren().filter((pid) => !before.includes(pid));
    warm(2);
    expect(listNew()).toHaveLength(2);
    await dismiss();
    expect(listNew()).toEqual([]);
  });
});

describe('the leftover process of a killed daemon', () => {
  /** Starts a stand-in for the daemon in a separate process, with one HSM. */
  async function startParent(hsm: TestHsm): Promise<{ parent: ChildProcess; pid: number }> {
    const script = packageFile('test/support/hsm/hsm-parent.mjs');
    const parent = spawn(process.execPath, [script, JSON.stringify(hsm.launch)], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    onTestFinished(() => void parent.kill('SIGKILL'));
    const lines = createInterface(parent.stdout);
    const [line] = (await soon(once(lines, 'line'), 'a pid')) as [string];
    expect(line).toMatch(/^\d+$/);
    return { parent, pid: Number(line) };
  }

  async function killParent(parent: ChildProcess): Promise<void> {
    const exit = once(parent, 'exit');
    parent.kill('SIGKILL');
    await soon(exit, "the daemon's exit");
  }

  test('exits', async () => {
    const hsm = host.newHsm();
    const { parent, pid } = await startParent(hsm);
    await killParent(parent);
    await expect.poll(() => isGone(pid), POLLING).toBe(true);
    expect(await killLeftover(hsm.launch.directory)).toBe(false);
    expect(existsSync(pidFile(hsm))).toBe(false);
  });

  test('is killed even if it is stopped, and the token can be used again', async () => {
    const hsm = host.newHsm();
    const { parent, pid } = await startParent(hsm);
    process.kill(pid, 'SIGSTOP');
    await expect.poll(() => readProcessState(pid), POLLING).toBe('T');
    await killParent(parent);
    expect(isGone(pid)).toBe(false);
    expect(await killLeftover(hsm.launch.directory)).toBe(true);
    expect(isGone(pid)).toBe(true);
    expect(existsSync(pidFile(hsm))).toBe(false);
    expect(await killLeftover(hsm.launch.directory)).toBe(false);
    await hsm.start();
  });

  test('is not confused with another process with the same pid', async () => {
    const hsm = host.newHsm();
    mkdirSync(hsm.launch.directory, { recursive: true });
    const write = (value: unknown): void => writeFileSync(pidFile(hsm), JSON.stringify(value));
    const bystander = spawn('sleep', ['60'], { stdio: 'ignore' });
    onTestFinished(() => void bystander.kill('SIGKILL'));
    const pid = bystander.pid ?? 0;
    for (const left of [{ pid, startedAt: '1' }, { pid, startedAt: '' }, { pid: 1 }, { pid: -1 }]) {
      write(left);
      expect(await killLeftover(hsm.launch.directory)).toBe(false);
      expect(existsSync(pidFile(hsm))).toBe(false);
    }
    writeFileSync(pidFile(hsm), 'no JSON');
    expect(await killLeftover(hsm.launch.directory)).toBe(false);
    expect(isGone(pid)).toBe(false);
  });

  test('is distinguished from a zombie process', async () => {
    // the shell is replaced by a program that never waits for the shell's child
    const shell = spawn('sh', ['-c', 'sleep 0.5 & echo $!; exec sleep 60']);
    onTestFinished(() => void shell.kill('SIGKILL'));
    const [line] = (await soon(once(shell.stdout, 'data'), 'a pid')) as [Buffer];
    const pid = Number(line.toString());
    await expect.poll(() => readProcessState(pid), POLLING).toBe('Z');
    expect(startTime(pid)).toBeUndefined();
    expect(startTime(shell.pid ?? 0)).toMatch(/^\d+$/);
  });
});
