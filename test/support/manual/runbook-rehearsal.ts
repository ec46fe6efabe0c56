// Runs docs/key-store-runbook.sh with the real AWS CLI, and lets a test act between its requests.
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { awsCli } from '../aws/aws-cli.js';
import { quickKeyspan } from '../daemon/quick-command.js';
import { currentJq } from '../programs/current-jq.js';
import { outputIn } from '../programs/installed-project.js';
import { temporaryDirectory } from '../temporary-directory.js';
import { withoutNpm } from './manual-examples.js';

/** needs quotes in a session of cloudhsm-cli */
export const ADMIN_PASSWORD = `-it's "a" $ecret\\&`;
const LOGIN = '--admin-password-file PASSWORD';

/**
 * Runs before the script sends a request.
 * @param requests the actions so far, including this one, such as `list-keys`
 * @returns a `LateAnswer`, which the AWS CLI then gets in place of Keyspan's
 */
type Intervention = (requests: readonly string[], script: ChildProcess) => unknown;

/** What an eventually consistent AWS shows in place of the present state. */
export class LateAnswer {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export class RunbookRehearsal {
  readonly keyspan: Keyspan;
  readonly folder = temporaryDirectory();
  readonly env: NodeJS.ProcessEnv;

  private constructor(keyspan: Keyspan, awsFolder: string) {
    this.keyspan = keyspan;
    const client = `${keyspan.env['KEYSPAN_CLOUDHSM_PREFIX']}/bin`;
    const PATH = [awsFolder, client, currentJq(), withoutNpm().PATH].join(':');
    const settings = { POLL: '0.1', AWS_EC2_METADATA_DISABLED: 'true' };
    this.env = { ...keyspan.env, ...settings, PATH, PASSWORD_OF_ADMIN: ADMIN_PASSWORD };
    writeFileSync(join(this.folder, 'password'), ADMIN_PASSWORD);
    const shim = `#!/bin/sh
      endpoint=$(curl -s --noproxy '*' -d "$2" "$OBSERVER")
      exec '${awsFolder}/aws' "$@" \${endpoint:+--endpoint-url "$endpoint"}`;
    writeFileSync(join(this.folder, 'aws'), shim, { mode: 0o700 });
  }

  /** The installation ends with the test. */
  static async start(): Promise<RunbookRehearsal> {
    const keyspan = await startKeyspan({ hsms: 1, cloudhsm: true });
    onTestFinished(() => keyspan.stop());
    return new RunbookRehearsal(keyspan, await awsCli());
  }

  /** Runs a command of Keyspan that must succeed. */
  async run(line: string): Promise<string> {
    const words = line
      .split(' ')
      .map((word) => (word === 'PASSWORD' ? join(this.folder, 'password') : word));
    const { code, stdout, stderr } = await quickKeyspan(words, { home: this.keyspan.home });
    expect(code, stderr).toBe(0);
    return stdout.toString().trim();
  }

  async shell(script: string): Promise<string> {
    return (await outputIn(this.folder, ['sh', '-ec', script], this.env)).trim();
  }

  read(file: string): string {
    return readFileSync(join(this.folder, file), 'utf8').trim();
  }

  /** Creates a key store with `alias/orders`, and restores its cluster. */
  async prepareMove(restoreOptions = '') {
    const old = await this.run(`cluster create --initialize ${LOGIN}`);
    const store = await this.run(`key-store create shop --cluster ${old} ${LOGIN}`);
    await this.run('key create --key-store shop --alias orders');
    const backup = await this.run(`backup create --cluster ${old}`);
    const restored = await this.run(
      `cluster create --from-backup ${backup} ${restoreOptions}`.trim(),
    );
    Object.assign(this.env, { CLUSTER: old, NEW_CLUSTER: restored, STORE: store });
    return { old, restored };
  }

  /** Moves the key store away from a cluster of three HSMs. */
  async prepareRetirement() {
    const { old, restored } = await this.prepareMove();
    await this.run(`hsm add --cluster ${old}`);
    await this.run(`key-store connect shop --cluster ${restored} --reset-password ${LOGIN}`);
    return { old, restored, hsms: await this.listHsms(old) };
  }

  /** Lists the ids of a cluster's HSMs, in the order of AWS's API. */
  async listHsms(cluster: string): Promise<string[]> {
    const ids = await this.shell(`aws cloudhsmv2 describe-clusters --filters clusterIds=${cluster} \
      --query 'Clusters[].Hsms[].[HsmId]' --output text`);
    return ids.split('\n');
  }

  /** Expects the store's key to work, and returns the store's cluster. */
  async findWorkingCluster(): Promise<string> {
    await this.run('call GenerateDataKey {"KeyId":"alias/orders","KeySpec":"AES_256"}');
    return JSON.parse(await this.run('key-store show shop --json')).cluster;
  }

  /** The variables that move the store from its present cluster to the other of these two. */
  async findDirection(clusters: readonly string[]) {
    const CLUSTER = await this.findWorkingCluster();
    return { CLUSTER, NEW_CLUSTER: clusters.find((id) => id !== CLUSTER) };
  }

  /** The script leads a process group, as it does at a terminal. */
  async runStages(stages: string, variables = {}, intervene?: Intervention) {
    const requests: string[] = [];
    let lateAnswer: LateAnswer | undefined;
    const observe = async (request: IncomingMessage, response: ServerResponse) => {
      const body = await text(request);
      if (request.url === '/late') return response.end(lateAnswer.text);
      requests.push(body);
      const outcome = await intervene?.(requests, script);
      lateAnswer = outcome instanceof LateAnswer ? outcome : undefined;
      // the real CLI reads a late answer too, so that it applies the script's --query
      return response.end(lateAnswer ? `${OBSERVER}/late` : '');
    };
    await using observer = createServer((request, response) => void observe(request, response));
    await once(observer.listen(0, '127.0.0.1'), 'listening');
    const OBSERVER = `http://127.0.0.1:${(observer.address() as AddressInfo).port}`;
    const env = { ...this.env, PATH: `${this.folder}:${this.env['PATH']}`, OBSERVER, ...variables };
    const words = [packageFile('docs/key-store-runbook.sh'), ...stages.split(' ')];
    const script = spawn('bash', words, {
      cwd: this.folder,
      env,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    for (const stream of [script.stdout, script.stderr])
      stream.on('data', (data) => (output += data));
    const [code] = await once(script, 'close');
    expect(output).not.toContain('$ecret');
    return { code, output, requests };
  }
}

export const saying = (code: number, words: string) => ({
  code,
  output: expect.stringContaining(words),
});

/** Finds the first advised command that begins with this text. */
export const findCommand = (output: string, start: string): string =>
  output.split('\n').find((line) => line.startsWith(`  ${start}`)) ?? expect.unreachable(output);
