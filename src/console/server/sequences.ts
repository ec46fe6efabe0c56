// Each step is one of the pages' own actions, and is checked and audited like it.
import { rootArn } from '../../core/arn.js';
import { KeyspanError, rewordError } from '../../core/errors.js';
import type { Params, Results } from '../../protocol/action.js';
import type { CloudHsmCluster } from '../../protocol/aws/cloudhsm.js';
import type { ConsoleAction, ConsoleResults } from '../../protocol/console/api.js';
import type { SEQUENCES } from '../../protocol/console/sequences.js';
import { KMS_USER } from '../../protocol/keyspan/key-stores.js';
import type { HsmStatus } from '../../protocol/keyspan/operator.js';
import {
  createHsm,
  deleteHsm,
  deleteWithHsms,
  requestCluster,
  waitForState,
  type ClusterSteps,
} from '../../protocol/setup/cluster-steps.js';
import { createCloudHsmStore, type KeyStoreSteps } from '../../protocol/setup/key-store-steps.js';
import { waitFor } from '../../protocol/setup/wait-for.js';

type Sequences = typeof SEQUENCES;
type Given<S extends keyof Sequences> = Params<Sequences[S]>;

/** What a sequence acts through. */
export interface Page {
  call<A extends ConsoleAction>(action: A, params: unknown): Promise<ConsoleResults[A]>;
  listHsms(cluster: string): Promise<readonly HsmStatus[]>;
}

export const SEQUENCE_HANDLERS: {
  readonly [S in keyof Sequences]: (params: Given<S>, page: Page) => Promise<Results<Sequences>[S]>;
} = {
  InOrder: async ({ steps }, page) => {
    for (const { action, params } of steps) await page.call(action as ConsoleAction, params);
    return {};
  },
  AsAdmin: async ({ admin, action, params }, page) => {
    await withLogin(page, admin, (session) =>
      page.call(action, { ...(params as object), session }),
    );
    return {};
  },
  ClusterRestore: restoreCluster,
  ClusterDelete: async ({ cluster, hsm, ...place }, page) => {
    const steps = stepsAt(page, place);
    await (hsm ? deleteHsm(steps, cluster, { HsmId: hsm }) : deleteWithHsms(steps, cluster));
    return {};
  },
  KeyStoreCreate: createKeyStore,
  KeyStoreAwaitDisconnection: async ({ id }, page) => {
    await waitFor(`${id} to disconnect`, async () => {
      const { stores } = await page.call('KeyStoreList', {});
      return stores.find((store) => store.id === id)?.state !== 'DISCONNECTING';
    });
    return {};
  },
};

/** Logs in for one piece of work, as a single command of `cloudhsm-cli` does. */
async function withLogin<T>(
  page: Page,
  admin: Given<'AsAdmin'>['admin'],
  work: (session: string) => Promise<T>,
): Promise<T> {
  const { session } = await page.call('UserLogin', { ...admin, role: 'admin' });
  try {
    return await work(session);
  } finally {
    // if this fails, the login has already ended
    await page.call('UserLogout', { session }).catch(() => undefined);
  }
}

function stepsAt(
  page: Page,
  { account, region }: { account: string; region: string },
): ClusterSteps {
  const cloudHsm = async <Result>(action: string, params: object): Promise<Result> =>
    (await page.call('CloudHsmCall', { action, params, account, region })) as Result;
  return {
    cloudHsm,
    refusal: (message) => new KeyspanError('KeyspanRefused', message),
    waitFor,
    describeCluster: async (id) => {
      const params = { Filters: { clusterIds: [id] } };
      const found = await cloudHsm<{ Clusters: CloudHsmCluster[] }>('DescribeClusters', params);
      return found.Clusters.find(({ State }) => State !== 'DELETED');
    },
    listHsms: (id) => page.listHsms(id),
  };
}

async function restoreCluster({ backup: wanted, hsms }: Given<'ClusterRestore'>, page: Page) {
  const backup = (await page.call('BackupList', {})).backups.find(({ id }) => id === wanted);
  if (!backup) throw new KeyspanError('KeyspanRefused', `The backup ${wanted} no longer exists.`);
  const steps = stepsAt(page, backup);
  const { id, zones } = await requestCluster(steps, { backup });
  try {
    await waitForState(steps, id, 'ACTIVE');
    for (let at = 0; at < hsms; at += 1) await createHsm(steps, id, zones[at % zones.length]);
  } catch (error) {
    const outcome = await deleteWithHsms(steps, id).then(
      () => `The unfinished cluster ${id} was deleted again.`,
      () => `The cluster ${id} is unfinished, and could not be deleted.`,
    );
    throw rewordError(error, (message) => `${message} ${outcome}`);
  }
  return { id };
}

async function createKeyStore(given: Given<'KeyStoreCreate'>, page: Page) {
  const { account, region, cluster, name, password, adminPassword } = given;
  const steps: KeyStoreSteps = {
    kms: (action, params) => page.call('KmsCall', { action, params, as: rootArn(account), region }),
  };
  const create = async (session?: string): Promise<{ id: string }> => {
    const { certificates } = await page.call('InspectClaim', { cluster });
    const anchors = certificates.slice(1).map(({ pem }) => pem);
    const id = await createCloudHsmStore(steps, {
      name,
      cluster,
      trustAnchor: anchors.join(''),
      password,
      existing: (await page.call('KeyStoreList', {})).stores,
      setUpUser: async () =>
        session && (await page.call('UserCreate', { session, ...KMS_USER, password })),
    });
    return { id };
  };
  if (adminPassword === undefined) return await create();
  return await withLogin(page, { cluster, username: 'admin', password: adminPassword }, create);
}
