import { writeFileSync } from 'node:fs';
import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { DaemonOptions } from '../../../src/settings/flags.js';
import { DaemonFixture, eventually } from '../daemon/daemon-fixture.js';
import { OpensslAuthorities } from '../cryptography/openssl-authorities.js';
import { SINGLE_ATTEMPT } from './single-attempt.js';

export const REGION = 'us-west-2';
export const SUBNETS = ['subnet-0000000000000000a', 'subnet-0000000000000000b'];

export interface AccountOptions extends DaemonOptions {
  /** the contents of keyspan.yaml */
  readonly settings?: object;
}

/** An installation without a default cluster, as a CloudHSM API client sees it. */
export class CloudHsmAccount implements AsyncDisposable {
  readonly daemon: DaemonFixture;
  client: sdk.CloudHSMV2Client;
  url = '';

  private constructor(daemon: DaemonFixture) {
    this.daemon = daemon;
    this.client = new sdk.CloudHSMV2Client({});
  }

  static prepare(): CloudHsmAccount {
    return new CloudHsmAccount(DaemonFixture.prepare());
  }

  static async open({ settings, ...options }: AccountOptions = {}): Promise<CloudHsmAccount> {
    const account = CloudHsmAccount.prepare();
    if (settings) writeFileSync(account.daemon.home.config, JSON.stringify(settings));
    await account.up(options);
    return account;
  }

  async up(options: DaemonOptions = {}): Promise<void> {
    const status = await this.daemon.up({ cluster: false, port: 0, region: REGION, ...options });
    this.url = status.endpoints.aws;
    this.client.destroy();
    this.client = this.in(REGION);
  }

  in(region: string): sdk.CloudHSMV2Client {
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    return new sdk.CloudHSMV2Client({ endpoint: this.url, region, credentials, ...SINGLE_ATTEMPT });
  }

  async create(input: Partial<sdk.CreateClusterCommandInput> = {}): Promise<sdk.Cluster> {
    const { HsmType = 'hsm2m.medium' } = input;
    // a restored cluster has the mode of its backup
    const needsMode = HsmType === 'hsm2m.medium' && input.SourceBackupId === undefined;
    const Mode = needsMode ? ('FIPS' as const) : undefined;
    const wanted = { HsmType, Mode, SubnetIds: SUBNETS, ...input };
    return (await this.client.send(new sdk.CreateClusterCommand(wanted))).Cluster ?? {};
  }

  async createHsm(
    ClusterId: string | undefined,
    more: Partial<sdk.CreateHsmCommandInput> = {},
  ): Promise<sdk.Hsm> {
    const wanted = { ClusterId, AvailabilityZone: `${REGION}a`, ...more };
    return (await this.client.send(new sdk.CreateHsmCommand(wanted))).Hsm ?? { HsmId: undefined };
  }

  async deleteHsm(ClusterId: string | undefined, hsm: object): Promise<string | undefined> {
    const input = { ClusterId, ...hsm };
    return (await this.client.send(new sdk.DeleteHsmCommand(input))).HsmId;
  }

  /** Lists the clusters that have not been deleted. */
  async clusters(): Promise<sdk.Cluster[]> {
    const { Clusters = [] } = await this.client.send(new sdk.DescribeClustersCommand({}));
    return Clusters.filter(({ State }) => State !== 'DELETED');
  }

  async cluster(id: string | undefined): Promise<sdk.Cluster> {
    return (await this.clusters()).find(({ ClusterId }) => ClusterId === id) ?? {};
  }

  delete(ClusterId: string | undefined): Promise<sdk.DeleteClusterCommandOutput> {
    return this.client.send(new sdk.DeleteClusterCommand({ ClusterId }));
  }

  /**
   * Waits until the cluster's first HSM is active, and returns the cluster with the certificates to
   * verify.
   */
  claimable(id: string | undefined): Promise<sdk.Cluster> {
    return eventually(async () => {
      const cluster = await this.cluster(id);
      return cluster.Hsms?.[0]?.State === 'ACTIVE' ? cluster : undefined;
    }, 'the first HSM is active');
  }

  /**
   * Initializes the cluster with a new operator CA.
   * @returns that CA in PEM
   */
  async initialize(ClusterId: string | undefined): Promise<string> {
    const { Certificates } = await this.claimable(ClusterId);
    using authorities = new OpensslAuthorities();
    // an RSA key would be slow to generate
    const TrustAnchor = authorities.certify('operator', { key: 'P-256' });
    const SignedCert = authorities.signRequest(Certificates?.ClusterCsr ?? '', 'operator');
    const input = { ClusterId, SignedCert, TrustAnchor };
    await this.client.send(new sdk.InitializeClusterCommand(input));
    return TrustAnchor;
  }

  async activate(cluster: string | undefined, password = 'changeme-please'): Promise<void> {
    await callOperator(this.daemon.home, 'ClusterActivate', { cluster, password });
  }

  /** Waits until the cluster has exactly `count` HSMs and all are active. */
  active(id: string | undefined, count: number): Promise<sdk.Hsm[]> {
    return eventually(async () => {
      const { Hsms = [] } = await this.cluster(id);
      const isWhole = Hsms.length === count && Hsms.every(({ State }) => State === 'ACTIVE');
      return isWhole ? Hsms : undefined;
    }, `${count} HSMs are active`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client.destroy();
    await this.daemon[Symbol.asyncDispose]();
  }
}
