import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { findCluster, type FoundCluster } from '../client/address-lookup.js';
import { KeyspanError } from '../core/errors.js';
import { findHome, type Home } from '../core/system/home.js';
import type { Credentials } from '../protocol/aws/signing.js';
import { ADDRESS_FILE } from '../protocol/keyspan/hsm-addresses.js';
import { callOperator } from '../installation/operator-client.js';
import { readInstallRecord, RECORD_FILE, type InstallRecord, type Layout } from './layout.js';

/** The root's access key unless the installation's settings change it. */
const DEFAULT_KEY: Credentials = { accessKeyId: 'test', secretAccessKey: 'test' };

/** The client's way to its installation: through the home if it can, and else the AWS endpoint. */
export class InstallationLink {
  readonly #layout: Layout;
  readonly #record: InstallRecord;
  readonly #home: Home | undefined;
  readonly #endpoint: string;

  /**
   * @param endpoint the AWS endpoint of another installation than the one that `install` named
   * @throws KeyspanError KeyspanConfig
   */
  constructor(layout: Layout, endpoint?: string) {
    const record = readInstallRecord(layout);
    if (!record) {
      const message = `${layout.path(RECORD_FILE)} is missing. Install the client again.`;
      throw new KeyspanError('KeyspanConfig', message);
    }
    this.#layout = layout;
    this.#record = record;
    this.#endpoint = endpoint ?? record.endpoint;
    const home = endpoint === undefined && record.home ? findHome(record.home) : undefined;
    this.#home = home && existsSync(join(home.public, ADDRESS_FILE)) ? home : undefined;
  }

  /** How messages refer to the installation. */
  get name(): string {
    return `the Keyspan installation at ${this.#home?.root ?? this.#endpoint}`;
  }

  /** The one source to look addresses up in. The other is set so that no variable can name one. */
  get sources(): { readonly home: string; readonly awsEndpoint: string } {
    if (this.#home) return { home: this.#home.root, awsEndpoint: '' };
    return { home: this.#layout.prefix, awsEndpoint: this.#endpoint };
  }

  /** @throws KeyspanError as `findCluster` */
  find(wanted: {
    address?: string;
    clusterId?: string | undefined;
  }): Promise<FoundCluster | undefined> {
    return findCluster({ ...wanted, ...this.sources });
  }

  /** The access key that lets this machine connect to the ENIs, in place of a security group. */
  async credentials(): Promise<Credentials> {
    if (this.#record.accessKey) return this.#record.accessKey;
    const shown =
      this.#home && (await callOperator(this.#home, 'Credentials').catch(() => undefined));
    return shown?.rootAccessKey ?? DEFAULT_KEY;
  }
}
