// @module-tag long
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, statSync, writeFileSync } from 'node:fs';
import { createConnection, createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { formatSocketAddress, clientModule } from '../../../src/native-files/client-module.js';
import { packageFile } from '../../../src/core/package-file.js';
import { issueFolder } from '../../support/daemon/client-folder.js';
import { keyspan } from '../../support/daemon/command.js';
import { P11Fixture } from '../../support/pkcs11/p11-fixture.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

let fixture: P11Fixture;
let remote: string[];
beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 2 });
  const { clientCertificate, clientKey } = fixture.daemon.home;
  const { endpoints } = await fixture.daemon.status();
  remote = ['--endpoint', endpoints.websocket.join()];
  remote.push('--certificate', clientCertificate, '--private-key', clientKey);
});
afterAll(async () => {
  await fixture[Symbol.asyncDispose]();
});

/** A child process whose output can be read line by line. */
class Program {
  readonly child: ChildProcess;
  readonly #lines: AsyncIterator<string>;

  constructor(words: readonly string[], env: Readonly<Record<string, string>> = {}) {
    this.child = spawn(process.execPath, [...words], {
      env: { ...process.env, ...env },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const { stdout } = this.child;
    if (!stdout) throw new Error('the process has no standard output');
    this.#lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
  }

  async line(): Promise<string> {
    return ((await this.#lines.next()).value as string | undefined) ?? 'ended';
  }
}

const readCa = (path = fixture.daemon.home.customerCa): string[] => ['--ca', path];

function forward(socket: string, ca?: string): Program {
  const words = ['pkcs11', 'forward', '--listen', socket, ...remote, ...readCa(ca)];
  return new Program([packageFile('dist/cli/keyspan.cjs'), ...words]);
}

describe('keyspan pkcs11 forward', () => {
  test('keeps running although a certificate from its options is refused', async () => {
    const socket = join(temporaryDirectory(), 'p11.sock');
    const forwarder = forward(socket, fixture.daemon.home.awsRoot);
    onTestFinished(() => void forwarder.child.kill());
    expect(await forwarder.line()).toContain(socket);
  });

  test('keeps an application signing while the HSM of each ENI is killed', async () => {
    const socket = join(temporaryDirectory(), 'p11.sock');
    const forwarder = forward(socket);
    expect(await forwarder.line()).toContain(socket);
    expect(statSync(socket).mode & 0o777).toBe(0o600);
    const signer = new Program(
      [packageFile('test/support/pkcs11/p11-signer.mjs'), clientModule(), fixture.pin],
      { P11_KIT_SERVER_ADDRESS: formatSocketAddress(socket) },
    );
    expect(await signer.line()).toBe('ready');
    for (const { id } of await fixture.daemon.allActive()) {
      await callOperator(fixture.daemon.home, 'HsmKill', { id });
      signer.child.stdin?.write('\n');
      expect(await signer.line()).toBe('signed');
      await callOperator(fixture.daemon.home, 'HsmStart', { id });
      await fixture.daemon.hsm(id);
    }
    signer.child.stdin?.end();
    expect(await signer.line()).toBe('done');
    forwarder.child.kill('SIGTERM');
    expect(await once(forwarder.child, 'exit')).toEqual([0, null]);
    expect(existsSync(socket)).toBe(false);
  });

  test('refuses a path that the system would cut short', async () => {
    const forwarder = forward(join(temporaryDirectory(), 'x'.repeat(110)));
    await expect.poll(() => forwarder.child.exitCode, { timeout: 30_000 }).toBe(252);
  });

  test('replaces the socket of a process that has exited, but no other file', async () => {
    const run = async (socket: string): Promise<string> =>
      (await keyspan(['pkcs11', 'forward', '--listen', socket, ...remote, ...readCa()])).stderr;
    const folder = temporaryDirectory();
    const file = join(folder, 'file');
    writeFileSync(file, 'precious');
    expect(await run(file)).toContain('is not a socket');
    const taken = join(folder, 'taken.sock');
    const server = createServer().listen(taken);
    await once(server, 'listening');
    expect(await run(taken)).toContain('Another process is listening on');
    server.close();
    expect(await run(join(folder, 'nowhere', 'p11.sock'))).toContain('folder does not exist');
    const left = join(folder, 'left.sock');
    const killed = forward(left);
    await killed.line();
    killed.child.kill('SIGKILL');
    await once(killed.child, 'exit');
    expect(existsSync(left)).toBe(true);
    const next = forward(left);
    expect(await next.line()).toContain(left);
    next.child.kill('SIGTERM');
    await once(next.child, 'exit');
  });

  test('explains invalid options', async () => {
    const run = async (...words: string[]): Promise<[number | null, string]> => {
      const env = { KEYSPAN_ENDPOINTS: '', KEYSPAN_CA: '' };
      const { code, stderr } = await keyspan(['pkcs11', 'forward', ...words], { env });
      return [code, stderr];
    };
    expect(await run()).toEqual([252, expect.stringContaining('--listen')]);
    const socket = ['--listen', join(temporaryDirectory(), 'x.sock')];
    expect(await run(...socket)).toEqual([252, expect.stringContaining('--endpoint')]);
    expect(await run(...socket, '--endpoint', 'wss://127.0.0.1:1/v1/us-east-1')).toEqual([
      1,
      expect.stringContaining('--ca'),
    ]);
    const plain = [...remote.slice(2), ...readCa(), '--endpoint', 'ws://127.0.0.1:1'];
    expect(await run(...socket, ...plain)).toEqual([252, expect.stringContaining('wss://')]);
  });
});

describe('keyspan pkcs11 forward with a client folder', () => {
  const revoke = (folder: string) =>
    keyspan(['cert', 'revoke', folder], { home: fixture.daemon.home.root });

  function forwardWith(folder: string) {
    const socket = join(temporaryDirectory(), 'p11.sock');
    const words = [packageFile('dist/cli/keyspan.cjs'), 'pkcs11', 'forward', '--listen', socket];
    const forwarder = new Program(words, { KEYSPAN_CLIENT_DIR: folder });
    onTestFinished(() => void forwarder.child.kill());
    return { socket, forwarder };
  }

  test('uses a renewed folder for the next application', async () => {
    const folder = await issueFolder(fixture.daemon.home.root);
    const { socket, forwarder } = forwardWith(folder);
    await forwarder.line();
    await revoke(folder);
    cpSync(await issueFolder(fixture.daemon.home.root), folder, { recursive: true });
    const application = createConnection(socket);
    application.write(Buffer.of(0));
    expect(await application.take(1).toArray()).toEqual([Buffer.of(0)]);
  });

  test('fails at the start if its certificate is refused', async () => {
    const folder = await issueFolder(fixture.daemon.home.root);
    await revoke(folder);
    const { socket, forwarder } = forwardWith(folder);
    expect(await forwarder.line()).toBe('ended');
    expect(existsSync(socket)).toBe(false);
    const env = { KEYSPAN_CLIENT_DIR: folder };
    const { code, stderr } = await keyspan(['pkcs11', 'forward', '--listen', socket], { env });
    expect(code).toBeGreaterThan(0);
    expect(stderr).toMatch(/refused the connection: .*has been revoked/);
  });

  test('starts although the installation does not respond', async () => {
    const server = createServer((client) => client.destroy()).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const endpoint = `http://127.0.0.1:${server.address().port}`;
    const folder = await issueFolder(fixture.daemon.home.root, { endpoint });
    const { socket, forwarder } = forwardWith(folder);
    expect(await forwarder.line()).toContain(socket);
  });
});
