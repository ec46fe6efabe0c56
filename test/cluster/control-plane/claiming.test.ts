import { beforeAll, describe, expect, test } from 'vitest';
import { createPrivateKey } from 'node:crypto';
import { claim, prepareClaim } from '../../../src/cluster/control-plane/claiming.js';
import { certifyCluster, makeAuthority } from '../../../src/cluster/trust/certificates.js';
import type { ClusterRecord } from '../../../src/cluster/records/cluster.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import type { Secrets } from '../../../src/cluster/records/secrets.js';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import { clusterRecord } from '../../support/cluster/cluster-record.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { deriveSpki } from '../../../src/core/cryptography/spki.js';

const INVALID = { code: 'CloudHsmInvalidRequestException' };
let secrets: Secrets;
beforeAll(async () => {
  const aws = makeAuthority('Emulated AWS root');
  const manufacturer = makeAuthority('Emulated manufacturer root');
  const hardware = makeAuthority('Emulated hardware', manufacturer);
  const authorities = { aws, manufacturer, hardware };
  const authority = async (name: keyof typeof authorities): Promise<unknown> => authorities[name];
  secrets = { authority } as unknown as Secrets;
});

/** A fake cluster whose HSM generates keys. Its record changes as it would in the store. */
class ClaimableCluster {
  static #made = 0;
  readonly #which = (ClaimableCluster.#made += 1) % 4;
  record: ClusterRecord;
  readonly keys = new Map<HsmKeyId, Uint8Array>();
  /** runs between reading the record and changing it */
  meanwhile = (): void => undefined;

  constructor(record: Partial<ClusterRecord> = {}) {
    this.record = clusterRecord({ state: 'UNINITIALIZED', ...record });
  }

  async makeClusterKey(): Promise<HsmKeyId> {
    const { privateKey } = rsaPair(2_048, this.#which);
    const id = newHsmKeyId();
    this.keys.set(id, privateKey.export({ format: 'der', type: 'pkcs8' }));
    return id;
  }

  /** returns a copy, because the caller wipes it */
  async clusterKey(id: HsmKeyId): Promise<Uint8Array> {
    return Uint8Array.from(this.keys.get(id) ?? []);
  }

  async changeRecord(change: (record: ClusterRecord) => ClusterRecord): Promise<ClusterRecord> {
    this.meanwhile();
    return (this.record = change(this.record));
  }

  get cluster(): RunningCluster {
    return this as unknown as RunningCluster;
  }

  /** Returns the cluster's certificate, signed by the operator's CA. */
  async signed(): Promise<{ signedCert: string; trustAnchor: string }> {
    const operator = makeAuthority('Operator');
    const [privateKey = new Uint8Array()] = this.keys.values();
    const subject = { operator, cluster: this.record.id, spki: deriveSpki(privateKey), names: [] };
    return { signedCert: certifyCluster(subject), trustAnchor: operator.certificate };
  }
}

const claimed = (record: ClusterRecord): ClusterRecord => ({ ...record, state: 'INITIALIZED' });

describe('the CSR', () => {
  test("is created once, with the cluster's key", async () => {
    const made = new ClaimableCluster();
    await prepareClaim(made.cluster, secrets);
    const { ceremony, clusterKey } = made.record;
    expect(ceremony?.csr).toMatch(/^-----BEGIN CERTIFICATE REQUEST-----/);
    expect([...made.keys.keys()]).toEqual([clusterKey]);
    await prepareClaim(made.cluster, secrets);
    expect(made.record.ceremony).toBe(ceremony);
    // the requested copy is wiped, but the key itself is not
    const [key = new Uint8Array()] = made.keys.values();
    expect(() =>
      createPrivateKey({ key: Buffer.from(key), format: 'der', type: 'pkcs8' }),
    ).not.toThrow();
  });

  test('is completed after a crash', async () => {
    const made = new ClaimableCluster();
    made.record = { ...made.record, clusterKey: await made.makeClusterKey() };
    await prepareClaim(made.cluster, secrets);
    expect(made.keys.size).toBe(1);
    expect(made.record.ceremony).not.toBeNull();
  });

  test('is not created if its HSM is deleted during the key generation', async () => {
    const made = new ClaimableCluster();
    made.meanwhile = () => void (made.record = { ...made.record, founder: null });
    await expect(prepareClaim(made.cluster, secrets)).rejects.toMatchObject({
      code: 'KeyspanRefused',
    });
    expect(made.record).toMatchObject({ clusterKey: null, ceremony: null });
  });

  test('is not stored if its HSM is deleted meanwhile', async () => {
    const made = new ClaimableCluster();
    made.record = { ...made.record, clusterKey: await made.makeClusterKey() };
    made.meanwhile = () => void (made.record = { ...made.record, clusterKey: null, founder: null });
    await prepareClaim(made.cluster, secrets);
    expect(made.record.ceremony).toBeNull();
    made.meanwhile = () => undefined;
    await expect(prepareClaim(made.cluster, secrets)).rejects.toMatchObject({
      code: 'KeyspanRefused',
    });
  });
});

describe('a claim', () => {
  test('is accepted once', async () => {
    const made = new ClaimableCluster();
    await prepareClaim(made.cluster, secrets);
    const signed = await made.signed();
    await claim(made.cluster, signed, claimed, Date.now());
    expect(made.record).toMatchObject({ state: 'INITIALIZED', ceremony: null });
    expect(made.record.certificate?.trim()).toBe(signed.signedCert.trim());
    await expect(claim(made.cluster, signed, claimed, Date.now())).rejects.toMatchObject(INVALID);
  });

  test('is refused if a concurrent claim succeeded first', async () => {
    const made = new ClaimableCluster();
    await prepareClaim(made.cluster, secrets);
    const signed = await made.signed();
    made.meanwhile = () => void (made.record = { ...made.record, ceremony: null });
    const late = claim(made.cluster, signed, claimed, Date.now());
    await expect(late).rejects.toMatchObject({
      ...INVALID,
      message: `Cluster '${made.record.id}' is already initialized, or its HSM has been replaced.`,
    });
    expect(made.record.certificate).toBeNull();
  });

  test("is refused without an HSM or with another HSM's certificate", async () => {
    const [made, other] = [new ClaimableCluster(), new ClaimableCluster()];
    await prepareClaim(other.cluster, secrets);
    const signed = await other.signed();
    await expect(claim(made.cluster, signed, claimed, Date.now())).rejects.toMatchObject({
      ...INVALID,
      message: `Cluster '${made.record.id}' has no HSM yet, so there is no certificate to sign.`,
    });
    await prepareClaim(made.cluster, secrets);
    await expect(claim(made.cluster, signed, claimed, Date.now())).rejects.toMatchObject(INVALID);
    expect(made.record.certificate).toBeNull();
  });
});
