import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { Review, ReviewFinding } from '../../../src/protocol/cloudhsm/review.js';
import { awsCli } from '../aws/aws-cli.js';
import { CloudHsmAccount, REGION } from '../aws/cloudhsm-account.js';
import { query } from '../aws/query-client.js';
import { QuorumClient } from '../cluster/quorum-client.js';
import { eventually } from '../daemon/daemon-fixture.js';
import { quickKeyspan } from '../daemon/quick-command.js';
import { TokenSigner } from '../hsm/token-signer.js';
import { withoutNpm } from '../manual/manual-examples.js';
import { currentJq } from '../programs/current-jq.js';
import { outputIn } from '../programs/installed-project.js';
import { temporaryDirectory } from '../temporary-directory.js';
import { PASSWORD, toScript } from './remedy-script.js';

export const AS_ADMIN = `CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:${PASSWORD} cloudhsm-cli`;
export const AS_ORDERS = `CLOUDHSM_ROLE=crypto-user CLOUDHSM_PIN=orders:${PASSWORD} cloudhsm-cli`;

const listSubjects = (findings: readonly ReviewFinding[]) => findings.map((one) => one.subject);
const listFaults = ({ findings }: Review) => findings.filter(({ kind }) => kind === 'fault');

/** A cluster that a test brings into a bad state, and then repairs as its review says. */
export class ReviewedCluster {
  readonly account: CloudHsmAccount;
  readonly hsms: QuorumClient;
  readonly folder = temporaryDirectory();
  /** the environment of commands, with the values for the remedies' placeholders */
  readonly variables: Record<string, string> = {
    REMOTE_REGION: 'eu-west-1',
    CLUSTER_CA: 'ca.crt',
    CLUSTER_CA_KEY: 'ca.key',
  };
  id = '';
  group = '';
  vpc = '';
  /** more arguments of `cluster review` */
  options: string[] = [];
  listsKeys = false;
  store: { readonly CustomKeyStoreId: string } | undefined;
  #ciphertext: string | undefined;

  private constructor(account: CloudHsmAccount) {
    this.account = account;
    this.hsms = new QuorumClient(account.daemon);
  }

  /** An uninitialized cluster with one HSM, and its signed certificate in `cluster.crt`. */
  static async create({ subnets = 2 } = {}): Promise<ReviewedCluster> {
    const account = await CloudHsmAccount.open({ settings: { hsmsPerRegion: 20 } });
    onTestFinished(() => account[Symbol.asyncDispose]());
    const cluster = new ReviewedCluster(account);
    await cluster.#installClients();
    const SubnetIds = (await cluster.#createSubnets()).slice(0, subnets);
    const { ClusterId = '', SecurityGroup = '' } = await account.create({ SubnetIds });
    cluster.id = ClusterId;
    cluster.group = SecurityGroup;
    await account.createHsm(ClusterId);
    const { Certificates } = await account.claimable(ClusterId);
    writeFileSync(join(cluster.folder, 'cluster.csr'), Certificates?.ClusterCsr ?? '');
    await cluster.createAuthority('ca');
    await cluster.sign('cluster', 'ca');
    return cluster;
  }

  /** An active cluster with the crypto-users kmsuser and orders, and a key of the latter. */
  static async start({ subnets = 2, hsms = subnets } = {}): Promise<ReviewedCluster> {
    const cluster = await ReviewedCluster.create({ subnets });
    await cluster.initialize();
    await cluster.account.activate(cluster.id, PASSWORD);
    await cluster.createUser('kmsuser');
    await cluster.createUser('orders');
    await cluster.configure();
    await cluster.shell(`${AS_ORDERS} key generate-asymmetric-pair ec --curve secp256r1 \
      --public-label public --private-label orders --private-attributes sign=true`);
    await cluster.account.daemon.waitUntilIdle();
    if (hsms > 1) await cluster.account.createHsm(cluster.id, { AvailabilityZone: `${REGION}b` });
    await cluster.account.active(cluster.id, hsms);
    // a late automatic backup would outdate a test's own backups
    await cluster.account.daemon.waitUntilIdle();
    await cluster.backUp();
    return cluster;
  }

  async #installClients(): Promise<void> {
    const prefix = join(this.folder, 'cloudhsm');
    await this.keyspan('cloudhsm-client', 'install', '--prefix', prefix);
    Object.assign(this.variables, {
      PATH: `${prefix}/bin:${await awsCli()}:${currentJq()}:${withoutNpm().PATH}`,
      KEYSPAN_HOME: this.account.daemon.home.root,
      AWS_ENDPOINT_URL: this.account.url,
      AWS_ACCESS_KEY_ID: 'test',
      AWS_SECRET_ACCESS_KEY: 'test',
      AWS_DEFAULT_REGION: REGION,
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_PAGER: '',
    });
  }

  async #createSubnets(): Promise<string[]> {
    this.vpc = await this.ec2('CreateVpc', { CidrBlock: '10.0.0.0/16' }, 'vpcId');
    for (const [at, name] of ['A', 'B'].entries()) {
      const zone = REGION + name.toLowerCase();
      const subnet = { VpcId: this.vpc, CidrBlock: `10.0.${at}.0/28`, AvailabilityZone: zone };
      this.variables[`ZONE_${name}`] = zone;
      this.variables[`SUBNET_${name}`] = await this.ec2('CreateSubnet', subnet, 'subnetId');
    }
    return [this.variables.SUBNET_A, this.variables.SUBNET_B];
  }

  /** Leaves the CLI with only this cluster. The client's certificate stays, if it has one. */
  async configure(): Promise<void> {
    const path = join(this.folder, 'cloudhsm/etc/cloudhsm-cli.cfg');
    const settings = JSON.parse(readFileSync(path, 'utf8'));
    const own = settings.clusters.find(({ cluster }) => cluster.cluster_id === this.id);
    writeFileSync(path, JSON.stringify({ ...settings, clusters: [own ?? settings.clusters[0]] }));
    await this.shell(`configure-cli --cluster-id ${this.id} --region ${REGION} \
      --hsm-ca-cert ca.crt --disable-key-availability-check`);
  }

  shell(script: string): Promise<string> {
    return outputIn(this.folder, ['bash', '-euo', 'pipefail', '-c', script], this.variables);
  }

  async keyspan(...words: string[]): Promise<string> {
    const home = this.account.daemon.home.root;
    const { code, stdout, stderr } = await quickKeyspan(words, { home });
    if (code !== 0 && stdout.length === 0) throw new Error(stderr);
    return stdout.toString();
  }

  async ec2(action: string, params: object, wanted = 'return'): Promise<string> {
    const answer = await query(this.account.url, 'ec2', action, params, { region: REGION });
    return answer.all(wanted)[0] ?? '';
  }

  kms(action: string, params: object) {
    return this.hsms.ask('KmsCall', { action, params });
  }

  createAuthority(name: string, days = 3_652): Promise<string> {
    return this.shell(`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=${name} -days ${days} \
      -keyout ${name}.key -out ${name}.crt`);
  }

  sign(name: string, ca: string, days = 3_650): Promise<string> {
    return this.shell(`openssl x509 -req -in ${name}.csr -CA ${ca}.crt -CAkey ${ca}.key \
      -days ${days} -out ${name}.crt`);
  }

  initialize(signed = 'cluster.crt', ca = 'ca.crt'): Promise<string> {
    return this.shell(`aws cloudhsmv2 initialize-cluster --cluster-id ${this.id} \
      --signed-cert file://${signed} --trust-anchor file://${ca}`);
  }

  async backUp(): Promise<string> {
    return (await this.hsms.ask('BackupCreate', { cluster: this.id })).id;
  }

  logIn(username: string, role = 'admin', password = PASSWORD): Promise<string> {
    return this.hsms.logIn({ cluster: this.id, username, role, password } as never);
  }

  async createUser(username: string, role = 'crypto-user'): Promise<void> {
    const session = await this.logIn('admin');
    await this.hsms.ask('UserCreate', { session, username, role, password: PASSWORD });
  }

  changeKmsUserPassword(password: string): Promise<string> {
    return this.shell(`${AS_ADMIN} user change-password --username kmsuser --role crypto-user \
      --password ${password}`);
  }

  async lock(username: string, role = 'crypto-user'): Promise<void> {
    for (let i = 0; i < 6; i++) await this.logIn(username, role, 'wrong-one').catch(String);
  }

  /** Registers an approval key, and leaves it where the remedies expect it. */
  async register(username: string, role = 'admin'): Promise<void> {
    using signer = new TokenSigner();
    await this.hsms.register(await this.logIn(username, role), signer);
    copyFileSync(signer.privateKeyFile, join(this.folder, `${username}.key`));
  }

  /** Gives the user admin a second factor. */
  async addSecondFactor(): Promise<void> {
    using signer = new TokenSigner();
    const session = await this.logIn('admin');
    const tokens = this.hsms.signEach(await this.hsms.tokens(session, 'registration'), signer);
    const user = { username: 'admin', role: 'admin' };
    await this.hsms.ask('UserChangeMfa', { session, ...user, publicKey: signer.pem, tokens });
    copyFileSync(signer.privateKeyFile, join(this.folder, 'admin.key'));
  }

  /** @param days how long the trust anchor lasts */
  async enforceMtls(days?: number): Promise<void> {
    await this.createAuthority('clients', days);
    await this.shell('openssl req -newkey rsa:2048 -nodes -subj /CN=a -keyout a.key -out a.csr');
    await this.sign('a', 'clients');
    await this.shell(`${AS_ADMIN} cluster mtls register-trust-anchor --path clients.crt
      cat clients.crt >> a.crt
      configure-cli --client-cert-hsm-tls-file a.crt --client-key-hsm-tls-file a.key
      ${AS_ADMIN} cluster mtls set-enforcement --level cluster`);
  }

  /** Makes a change that the second HSM misses. */
  async withoutSecondHsm(change: () => Promise<unknown>): Promise<void> {
    const [, { HsmId: id }] = await this.account.active(this.id, 2);
    await this.hsms.ask('HsmStop', { id });
    await change();
    await this.hsms.ask('HsmStart', { id });
    await this.account.active(this.id, 2);
  }

  /** @returns the state in which the store ends up */
  async switchStore(verb: 'Connect' | 'Disconnect'): Promise<string> {
    await this.kms(`${verb}CustomKeyStore`, this.store);
    return await eventually(async () => {
      const { CustomKeyStores } = await this.kms('DescribeCustomKeyStores', this.store);
      const [{ ConnectionState: state, ConnectionErrorCode: error }] = CustomKeyStores;
      return state.endsWith('ING') ? undefined : (error ?? state);
    }, 'the key store settles');
  }

  /** Connects a key store, and encrypts under a key in it. */
  async createStore(): Promise<void> {
    this.store = await this.kms('CreateCustomKeyStore', {
      CustomKeyStoreName: 'ours',
      CloudHsmClusterId: this.id,
      TrustAnchorCertificate: readFileSync(join(this.folder, 'ca.crt'), 'utf8'),
      KeyStorePassword: PASSWORD,
    });
    expect(await this.switchStore('Connect')).toBe('CONNECTED');
    const { KeyMetadata } = await this.kms('CreateKey', { ...this.store, Origin: 'AWS_CLOUDHSM' });
    const encrypted = await this.kms('Encrypt', { KeyId: KeyMetadata.KeyId, Plaintext: 'b3Jk' });
    this.#ciphertext = encrypted.CiphertextBlob;
  }

  async review(): Promise<Review> {
    const saved = join(this.folder, 'evidence');
    rmSync(saved, { recursive: true, force: true });
    await this.keyspan('cluster', 'review', this.id, '--save', saved);
    if (this.listsKeys) {
      // the user may be locked, or the cluster may have no HSM
      await this.shell(`${AS_ORDERS} key list --verbose --max-items 100 > evidence/keys.json ||
        rm evidence/keys.json`);
    }
    return JSON.parse(await this.keyspan('cluster', 'review', saved, '--json', ...this.options));
  }

  /**
   * Runs the remedies from the top, down to the last of these findings. If they create another
   * cluster, that one is reviewed from then on.
   */
  async follow(subjects: readonly string[], fillIn = (script: string) => script): Promise<void> {
    const review = await this.review();
    const found = listSubjects(review.findings);
    expect(found).toEqual(expect.arrayContaining(subjects));
    const end = found.findLastIndex((subject) => subjects.includes(subject)) + 1;
    const followed = review.findings.slice(0, end).filter(({ accepted }) => !accepted);
    const script = toScript(followed.flatMap(({ steps }) => steps));
    const output = await this.shell(`${fillIn(script)}\necho "new: \${NEW_CLUSTER:-}"`);
    this.id = /^new: (cluster-\w+)$/m.exec(output)?.[1] ?? this.id;
  }

  /** Follows the remedies, and expects that these findings are gone, and that no fault is left. */
  async repair(subjects: readonly string[], fillIn?: (script: string) => string): Promise<Review> {
    await this.follow(subjects, fillIn);
    const after = await this.review();
    expect(listSubjects(listFaults(after))).toEqual([]);
    expect(listSubjects(after.findings).filter((one) => subjects.includes(one))).toEqual([]);
    // a finding must not disappear for lack of evidence
    const rules = after.rules.filter(({ id }) => subjects.some((one) => one.startsWith(id)));
    expect(rules.filter(({ result }) => result === 'not checked')).toEqual([]);
    return after;
  }

  /** Has the review accept all advice but these, as a user would who does not want the rest. */
  async acceptAdviceExcept(subjects: readonly string[]): Promise<void> {
    const review = await this.review();
    const findings = review.findings.filter(
      ({ kind, subject }) => kind === 'advice' && !subjects.includes(subject),
    );
    const baseline = join(this.folder, 'baseline.json');
    writeFileSync(baseline, JSON.stringify({ ...review, findings }));
    this.options.push('--baseline', baseline);
  }

  async expectWorkingKey(): Promise<void> {
    await this.configure();
    const output = await this.shell(`${AS_ORDERS} crypto sign ecdsa \
      --key-filter attr.label=orders --hash-function sha256 --data b3Jk`);
    expect(output).toContain('"signature"');
  }

  /** The application's key signs. A key store works, and also after connecting again. */
  async expectWorking(): Promise<void> {
    await this.expectWorkingKey();
    if (!this.store) return await this.createStore();
    const decrypt = () => this.kms('Decrypt', { CiphertextBlob: this.#ciphertext });
    expect(await decrypt()).toMatchObject({ Plaintext: 'b3Jk' });
    await this.switchStore('Disconnect');
    expect(await this.switchStore('Connect')).toBe('CONNECTED');
    expect(await decrypt()).toMatchObject({ Plaintext: 'b3Jk' });
  }
}
