import { readTokenVersion } from '../../cluster/partitions/token-version.js';
import { commandFile, isArchive, ownNode } from '../../core/processes/distribution.js';
import type { ViewHandlers } from '../server/page-actions.js';
import { findArtifact, provideArtifact } from '../../native-files/lookup.js';
import type {
  APPLICATION_VIEWS,
  Connection,
  ConnectionSecrets,
} from '../../protocol/console/application-views.js';
import type { OperatorResults } from '../../protocol/keyspan/operator.js';
import type { ConsoleParts } from './console-parts.js';
import { TraceWatch } from './trace-watch.js';

/** The views behind the pages Connect, Tokens and Trace. */
export function applicationViews(
  parts: ConsoleParts,
): Pick<ViewHandlers, keyof typeof APPLICATION_VIEWS> {
  const { config, pkcs11 } = parts;
  const watch = new TraceWatch(pkcs11.tracer);
  const files: Files = {};
  return {
    ApplicationList: async () => ({
      profile: config.pkcs11Profile,
      servesDirectories: config.softhsm,
      slots: pkcs11.endpoint
        .listSlots()
        .map(({ id, cluster }) => ({ slot: id, cluster: cluster.id })),
      applications: pkcs11.listApplications(),
    }),
    TokenVersion: async ({ serial }) => ({
      version: readTokenVersion(parts.hsms.control.present(), serial),
    }),
    ConnectionShow: async () => {
      files.module ??= await findCompiled('module');
      files.jar ??= await findCompiled('jce');
      return { ...(await describeConnection(parts)), ...files };
    },
    ConnectionSecrets: async () => (await readLogins(parts)).secrets,
    TraceWatch: (params) => watch.read(params),
    TraceClear: async () => {
      watch.clear();
      return {};
    },
  };
}

type Files = Partial<Record<'module' | 'jar', string | undefined>>;

/** Returns the path that the command line prints, but never starts a compiler. */
const findCompiled = async (name: 'module' | 'jce'): Promise<string | undefined> =>
  findArtifact(name) && (await provideArtifact(name));

async function describeConnection(parts: ConsoleParts): Promise<Connection> {
  const [{ endpoints, cluster }, logins] = await Promise.all([parts.status(), readLogins(parts)]);
  const { accessKeyId, username, token, secrets } = logins;
  const hsm = cluster?.hsms.find(({ state }) => state === 'ACTIVE') ?? cluster?.hsms[0];
  const address = hsm?.privateIp ?? hsm?.eniIp;
  return {
    program: isArchive() ? [commandFile('keyspan')] : [ownNode(), commandFile('keyspan')],
    endpoint: endpoints.aws,
    ca: parts.config.home.customerCa,
    accessKeyId,
    cloudHsm: username && address ? { username, address } : undefined,
    socket: endpoints.pkcs11,
    token: token && { ...token, isPinKnown: secrets.pin !== undefined },
  };
}

interface Logins {
  readonly accessKeyId: string;
  readonly username: string | undefined;
  readonly token: { readonly label: string; readonly slot: number } | undefined;
  readonly secrets: ConnectionSecrets;
}

/** Separates what `keyspan env` prints into names and secrets. The admin is in neither. */
async function readLogins({ operator }: ConsoleParts): Promise<Logins> {
  const [{ rootAccessKey, cryptoUser: user }, { token }] = (await Promise.all([
    operator.perform('Credentials', {}),
    operator.perform('TokenDefault', {}),
  ])) as [OperatorResults['Credentials'], OperatorResults['TokenDefault']];
  const { accessKeyId, secretAccessKey } = rootAccessKey;
  const pin = token?.pin ?? (user && `${user.username}:${user.password}`);
  return {
    accessKeyId,
    username: user?.username,
    // an empty label stands for the free slot
    token: token?.label ? { label: token.label, slot: token.slot } : undefined,
    secrets: { secretAccessKey, password: user?.password, pin: pin === '' ? undefined : pin },
  };
}
