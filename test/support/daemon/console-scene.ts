import { execFile } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { Installation } from './installation.js';
import { testedCommand } from './tested-copy.js';

export const ROOT = 'arn:aws:iam::123456789012:root';
export const PASSWORDS = { ADMIN_PASSWORD: 'admin-password', KMSUSER_PASSWORD: 'kms-password' };

const policy = (...Statement: object[]): object => ({ Version: '2012-10-17', Statement });
const forRoot = { Effect: 'Allow', Principal: { AWS: ROOT } };

const buildSeed = (fillers: number): object => ({
  accounts: {
    123456789012: {
      roles: [{ name: 'billing', trust: policy({ ...forRoot, Action: 'sts:AssumeRole' }) }],
    },
  },
  keys: [
    {
      aliases: ['alias/orders'],
      policy: policy(
        { ...forRoot, Action: 'kms:*', Resource: '*' },
        {
          Sid: 'Invoices',
          Effect: 'Allow',
          Principal: { AWS: 'arn:aws:iam::123456789012:role/billing' },
          Action: 'kms:Encrypt',
          Resource: '*',
          Condition: { StringEquals: { 'kms:EncryptionContext:table': 'invoices' } },
        },
      ),
      grants: [{ grantee: 'arn:aws:iam::123456789012:role/billing', operations: ['DescribeKey'] }],
    },
    { aliases: ['alias/release'], keySpec: 'ECC_NIST_P256', keyUsage: 'SIGN_VERIFY' },
    { aliases: ['alias/abroad'], account: '444455556666', region: 'eu-west-1' },
    ...Array.from({ length: fillers }, (_, at) => ({ aliases: [`alias/filler-${at}`] })),
  ].map((key, at) => ({
    id: `${String(at).padStart(8, '0')}-6c0e-4a7d-9b35-e81f02c4d6a0`,
    ...key,
  })),
});

/**
 * An installation with a role and keys, and the shell of someone who copies the page's commands.
 */
export class ConsoleScene {
  readonly installation: Installation;
  /** the working directory of the shell */
  readonly folder: string;
  readonly #variables: Record<string, string>;

  private constructor(installation: Installation, variables: Record<string, string>) {
    this.installation = installation;
    this.folder = installation.path('shell');
    this.#variables = variables;
  }

  /** @param fillers the number of further keys, named `filler-0` and so on */
  static async start(fillers = 0): Promise<ConsoleScene> {
    const installation = await Installation.upWith({ hsmsPerRegion: 12 }, '--port', '0');
    const programs = installation.path('shell/bin');
    mkdirSync(programs, { recursive: true });
    for (const name of ['keyspan', 'cloudhsm-cli']) {
      symlinkSync(testedCommand(name), join(programs, name));
    }
    writeFileSync(installation.path('seed.json'), JSON.stringify(buildSeed(fillers)));
    const seeded = await installation.keyspan(
      'up',
      '--detach',
      '--seed',
      installation.path('seed.json'),
    );
    expect(seeded.code, seeded.stderr).toBe(0);
    const variables = JSON.parse((await installation.keyspan('env', '--json')).stdout.toString());
    const PATH = `${programs}${delimiter}${process.env['PATH']}`;
    const PASSWORD = variables.CLOUDHSM_PIN.split(':')[1];
    return new ConsoleScene(installation, { ...variables, ...PASSWORDS, PASSWORD, PATH });
  }

  get cryptoUser(): { username: string; password: string } {
    const [username = '', password = ''] = this.#variables['CLOUDHSM_PIN']?.split(':') ?? [];
    return { username, password };
  }

  /**
   * @returns the standard output
   * @throws Error if a command fails
   */
  async run(commands: string): Promise<string> {
    // pasted into another shell, an `aws` command without the endpoint would reach the real AWS
    const refuse = '{ echo "no endpoint: aws $*" >&2; exit 1; }';
    const aws = `aws() { [ "$1" = --endpoint-url ] || ${refuse}; command aws "$@"; }`;
    const script = `${aws}\n${commands}`;
    const { CLOUDHSM_ROLE: _role, CLOUDHSM_PIN: _pin, ...variables } = this.#variables;
    const env = { ...process.env, ...variables, AWS_EC2_METADATA_DISABLED: 'true' };
    const words = ['-euo', 'pipefail', '-c', script];
    return (await promisify(execFile)('bash', words, { env, cwd: this.folder })).stdout;
  }

  async json(command: string) {
    return JSON.parse(await this.run(command));
  }

  /** The audit log's records of one event, oldest first. */
  async records(event: string): Promise<object[]> {
    const lines = await this.run(`keyspan audit tail --json -n 1000 --event ${event}`);
    return lines
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line));
  }
}
