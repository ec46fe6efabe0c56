import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { delimiter, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { withoutNpm } from '../manual/manual-examples.js';
import { RunningCommand } from '../daemon/run-directory.js';
import { temporaryDirectory } from '../temporary-directory.js';

/** No update checks, no telemetry, no search for credentials of an EC2 instance. */
const OFFLINE = {
  AWS_EC2_METADATA_DISABLED: 'true',
  CHECKPOINT_DISABLE: '1',
  SOPS_DISABLE_VERSION_CHECK: 'true',
  TF_IN_AUTOMATION: '1',
  TF_CLI_ARGS: '-no-color',
};
/** Variables of the developer's own accounts and servers. */
const FOREIGN = /^(?:AWS|COSIGN|SIGSTORE|SOPS|TF|VAULT)_|_proxy$/i;

/**
 * Runs scripts with programs of a conda environment, in a folder that lasts for the present test.
 * A script fails if a program asks for any host but this machine.
 */
export class OfflineShell {
  readonly folder = temporaryDirectory();
  readonly #env: NodeJS.ProcessEnv;
  /** the request lines that reached the proxy, which refuses them all */
  readonly #outbound: string[] = [];
  readonly #proxy = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.once('data', (request) => {
      this.#outbound.push(request.toString().split('\r\n')[0] ?? '');
      socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    });
  });

  private constructor(prefix: string, home: string) {
    const mirror = `filesystem_mirror { path = ${JSON.stringify(join(prefix, 'plugins'))} }`;
    this.write('cli.tfrc', `provider_installation {\n  ${mirror}\n}\n`);
    this.#env = {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !FOREIGN.test(name))),
      ...OFFLINE,
      HOME: this.folder,
      KEYSPAN_HOME: home,
      PATH: `${join(prefix, 'bin')}${delimiter}${withoutNpm().PATH}`,
      TF_CLI_CONFIG_FILE: join(this.folder, 'cli.tfrc'),
    };
  }

  /** @param home of the installation that `keyspan` talks to */
  static async open({ prefix, home }: { prefix: string; home: string }): Promise<OfflineShell> {
    const shell = new OfflineShell(prefix, home);
    const proxy = shell.#proxy.listen(0, '127.0.0.1');
    onTestFinished(() => void proxy.close());
    await once(proxy, 'listening');
    // Go uses no proxy for loopback addresses
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    Object.assign(shell.#env, { HTTP_PROXY: url, HTTPS_PROXY: url });
    return shell;
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text);
  }

  /** Starts a script. It and all that it started end with it, at the latest with the test. */
  start(script: string, env: NodeJS.ProcessEnv = {}): RunningCommand {
    const options = { cwd: this.folder, env: { ...this.#env, ...env }, detached: true };
    const child = spawn('bash', ['-euo', 'pipefail', '-c', `exec 2>&1\n${script}`], options);
    child.stdin.end();
    const command = new RunningCommand(child);
    child.once('exit', () => killGroup(child));
    onTestFinished(async () => {
      child.kill('SIGKILL');
      await command.ended;
    });
    return command;
  }

  /** Runs a script that must succeed, and returns what it printed on both outputs. */
  async run(script: string, env?: NodeJS.ProcessEnv): Promise<string> {
    const { code, stdout } = await this.start(script, env).ended;
    expect(this.#outbound, 'requests to other hosts').toEqual([]);
    expect(code, `${script}\n${stdout}`).toBe(0);
    return stdout;
  }
}

function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid) process.kill(-pid, 'SIGKILL');
  } catch {
    // no process is left in the group
  }
}
