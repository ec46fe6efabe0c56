import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { packageFile } from '../../../src/core/package-file.js';
import type { Credentials } from '../../../src/protocol/aws/signing.js';
import { PYTHON } from '../faults/python-application.js';
import { REGION } from './cloudhsm-account.js';

/** A response as botocore parses it. Tests name the fields that they read. */
export type Ec2Answer = Readonly<Record<string, unknown>>;

/** A real EC2 client, which reads responses according to AWS's model. */
export class Ec2Client implements Disposable {
  region = REGION;
  readonly #url: () => string;
  readonly #waiting: ((line: string) => void)[] = [];
  readonly #process;

  /** @param url of the AWS endpoint, which changes when the daemon restarts */
  constructor(url: () => string) {
    this.#url = url;
    this.#process = spawn(PYTHON, [packageFile('test/support/aws/ec2-client.py')], {
      stdio: ['pipe', 'pipe', 'inherit'],
      env: { AWS_EC2_METADATA_DISABLED: 'true', AWS_CONFIG_FILE: '/dev/null' },
    });
    createInterface(this.#process.stdout).on('line', (line) => this.#waiting.shift()?.(line));
  }

  /** @throws Error with the message `CODE: MESSAGE` and the HTTP `status` */
  async call(action: string, params: object = {}, who?: Credentials): Promise<Ec2Answer> {
    const { accessKeyId = 'test', secretAccessKey = 'test', sessionToken = null } = who ?? {};
    const target = [this.#url(), this.region, accessKeyId, secretAccessKey, sessionToken];
    this.#process.stdin.write(`${JSON.stringify([target, action, params])}\n`);
    const line = await new Promise<string>((resolve) => this.#waiting.push(resolve));
    const {
      Error: error,
      ResponseMetadata,
      ...answer
    } = JSON.parse(line) as {
      Error?: { Code: string; Message: string };
      ResponseMetadata: { HTTPStatusCode?: number };
    };
    if (!error) return answer;
    const status = ResponseMetadata.HTTPStatusCode;
    throw Object.assign(new Error(`${error.Code}: ${error.Message}`), { status });
  }

  /** Returns the code of the error with which a call fails. */
  code(action: string, params: object = {}, who?: Credentials): Promise<string> {
    return this.call(action, params, who).then(
      () => 'no error',
      ({ message }: Error) => message.slice(0, message.indexOf(':')),
    );
  }

  /** Calls `Create…` and returns the id of the new resource. */
  async create(what: string, params: object = {}): Promise<string> {
    const answer = await this.call(`Create${what}`, params);
    return ((answer[what] as Ec2Answer | undefined)?.[`${what}Id`] ?? answer['GroupId']) as string;
  }

  /** Calls `Describe…` and returns its list. */
  async list(what: string, filters: Record<string, string[]> = {}): Promise<Ec2Answer[]> {
    const Filters = Object.entries(filters).map(([Name, Values]) => ({ Name, Values }));
    const parameter = what === 'NatGateways' ? 'Filter' : 'Filters';
    return (await this.call(`Describe${what}`, { [parameter]: Filters }))[what] as Ec2Answer[];
  }

  /** Creates a VPC with the block 10.42.0.0/16, and a /28 subnet in each of its first zones. */
  async createNetwork(zones = 'ab'): Promise<{ VpcId: string; SubnetIds: string[] }> {
    const VpcId = await this.create('Vpc', { CidrBlock: '10.42.0.0/16' });
    const subnets = Array.from(zones, (letter, at) => {
      const place = { CidrBlock: `10.42.${at}.0/28`, AvailabilityZone: this.region + letter };
      return this.create('Subnet', { VpcId, ...place });
    });
    return { VpcId, SubnetIds: await Promise.all(subnets) };
  }

  /** Counts the resources of each kind that has any. */
  async count(): Promise<Record<string, number>> {
    const kinds = `Vpcs Subnets SecurityGroups SecurityGroupRules NetworkInterfaces RouteTables
      NetworkAcls InternetGateways NatGateways Addresses VpcEndpoints`.split(/\s+/);
    const counts = kinds.map(async (kind) => [kind, (await this.list(kind)).length] as const);
    return Object.fromEntries((await Promise.all(counts)).filter(([, count]) => count > 0));
  }

  [Symbol.dispose](): void {
    this.#process.stdin.end();
  }
}
