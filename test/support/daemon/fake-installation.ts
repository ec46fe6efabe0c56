import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach } from 'vitest';
import type { Home } from '../../../src/core/home-paths.js';
import { readVersion } from '../../../src/core/package-file.js';
import { findHome } from '../../../src/home/find-home.js';
import type { StatusDocument } from '../../../src/protocol/keyspan/operator.js';

/** Produces the responses of the operator socket. A result with `error` becomes a 400. */
export type OperatorBehaviour = (action: string, params: object) => unknown;

/**
 * A home whose operator socket gives the answers that a test dictates. Use it only for answers that
 * a real daemon does not give on demand: those of another version, hostile text, or damage.
 */
export class FakeInstallation {
  readonly home: Home;
  readonly calls: { action: string; params: object }[] = [];
  admin: OperatorBehaviour = () => ({});
  version = readVersion();
  #server: Server | undefined;
  readonly #folder: string;

  constructor() {
    this.#folder = mkdtempSync(join(tmpdir(), 'keyspan-foreign-'));
    this.home = findHome(join(this.#folder, 'home'));
  }

  /** The path of a file that is removed with the installation. */
  path(name: string): string {
    return join(this.#folder, name);
  }

  async start(): Promise<this> {
    for (const folder of [this.home.secrets, this.home.public, this.home.runtime, this.home.logs]) {
      mkdirSync(folder, { recursive: true, mode: 0o700 });
    }
    const server = createServer((request, response) => {
      const chunks: Buffer[] = [];
      request.on('data', (chunk: Buffer) => chunks.push(chunk));
      request.on('end', () => {
        const action = (request.url ?? '').replace('/v1/', '');
        const params = JSON.parse(Buffer.concat(chunks).toString('utf8')) as object;
        if (action === 'Version')
          return void response.end(JSON.stringify({ version: this.version }));
        this.calls.push({ action, params });
        const answer = action === 'Status' ? this.status() : this.admin(action, params);
        const failed = typeof answer === 'object' && answer !== null && 'error' in answer;
        response.writeHead(failed ? 400 : 200).end(JSON.stringify(answer));
      });
    });
    await new Promise<void>((resolve) => server.listen(this.home.operatorSocket, resolve));
    this.#server = server;
    return this;
  }

  status(): StatusDocument {
    const hsm = { az: 'us-east-1a', eniIp: '127.0.0.1', pid: 7, keys: 3 };
    return {
      state: 'READY',
      version: this.version,
      home: this.home.root,
      pid: process.pid,
      ephemeral: false,
      region: 'us-east-1',
      account: '000000000000',
      clusters: [],
      cluster: {
        id: 'cluster-aaaaaaaaaaa',
        state: 'ACTIVE',
        region: 'us-east-1',
        account: '000000000000',
        keyAvailabilityCheck: true,
        hsms: [{ id: 'hsm-aaaaaaaaaaa', state: 'ACTIVE', ...hsm }],
      },
      endpoints: {
        aws: 'http://127.0.0.1:1',
        websocket: ['wss://127.0.0.1:1/v1/us-east-1'],
        pkcs11: '/nowhere/pkcs11.sock',
      },
    };
  }

  async stop(): Promise<void> {
    const server = this.#server;
    if (server) await new Promise((resolve) => server.close(resolve));
    rmSync(this.home.runtime, { recursive: true, force: true });
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/**
 * Shares one installation among all tests of a file. Before each test, the recorded calls are
 * cleared and the behaviour is reset to `admin`.
 */
export function useFakeInstallation(admin: OperatorBehaviour = () => ({})): FakeInstallation {
  const place = new FakeInstallation();
  beforeAll(() => place.start());
  afterAll(() => place.stop());
  beforeEach(() => {
    place.calls.length = 0;
    place.admin = admin;
    place.version = readVersion();
  });
  return place;
}
