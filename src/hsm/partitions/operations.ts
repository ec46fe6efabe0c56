import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import { NO_INSTANCE, type PartitionResults } from '../../protocol/hsm/partition-frames.js';
import type { Session } from '../authority/authority.js';
import { listenForApplications } from '../direct/permit.js';
import type { Hsm } from '../state/hsm.js';
import type { PartitionHost } from './host.js';
import { partMissing } from '../../core/packaging/algorithm-packages.js';

type Operation = keyof PartitionResults;
type Result<Op extends Operation> = HsmResults[Op] | Promise<HsmResults[Op]>;
type Handler<Op extends Operation> = (
  hsm: Hsm,
  session: Session,
  fields: HsmFields<Op>,
  timeoutMs: number,
) => Result<Op>;

/** The host and its FFI library are loaded on first use, because most HSMs never need them. */
async function loadHost(hsm: Hsm, session: Session): Promise<PartitionHost> {
  const { PartitionHost: Host } = await import('./host.js').catch((cause: unknown) => {
    throw partMissing('The code for tokens', cause);
  });
  const directory = hsm.partitionDirectory;
  if (directory === undefined) throw new KeyspanError('HsmPhase', 'this HSM serves no partitions');
  if (!hsm.session(session.id)) throw new KeyspanError('HsmNotLoggedIn');
  hsm.partitions ??= new Host(hsm, directory);
  return hsm.partitions as PartitionHost;
}

const hosted =
  <Op extends Operation>(
    work: (
      host: PartitionHost,
      session: Session,
      fields: HsmFields<Op>,
      timeoutMs: number,
    ) => Result<Op>,
  ): Handler<Op> =>
  (hsm, session, fields, timeoutMs) => {
    const host = hsm.partitions as PartitionHost | undefined;
    if (host) return work(host, session, fields, timeoutMs);
    return loadHost(hsm, session).then((loaded) => work(loaded, session, fields, timeoutMs));
  };

const permitDirect: Handler<'partition-direct'> = async (hsm, session, fields) => {
  const socket = await listenForApplications(hsm);
  const instance = (await loadHost(hsm, session)).instance(session, fields.instance);
  return { socket, ticket: instance.permitDirect(fields) };
};

const call = hosted<'partition-call'>((host, session, fields, timeoutMs) =>
  host.call(session, fields, deadlineIn(timeoutMs)),
);

export const PARTITION_HANDLERS: { readonly [Op in Operation]: Handler<Op> } = {
  'partition-mechanisms': hosted<'partition-mechanisms'>((host) => host.describeLibrary()),
  'directory-open': () => ({}),
  'directory-call': () => ({}),
  'partition-open': hosted<'partition-open'>((host, session, fields) => host.open(session, fields)),
  'partition-update': hosted<'partition-update'>((host, session, fields) => {
    host.update(session, fields);
    return {};
  }),
  'partition-close': hosted<'partition-close'>((host, session, { mount }) => {
    host.close(session, mount);
    return {};
  }),
  'partition-init': hosted<'partition-init'>((host, session, fields) =>
    host.mount(session, fields.mount).initialize(fields),
  ),
  'partition-seal': hosted<'partition-seal'>((host, session, fields) => host.seal(session, fields)),
  'partition-attach': hosted<'partition-attach'>((host, session, fields) => ({
    instance: host.attach(session, fields),
  })),
  'partition-detach': hosted<'partition-detach'>((host, session, { instance }) => {
    host.detach(session, instance);
    return {};
  }),
  'partition-objects': hosted<'partition-objects'>((host, session, { instance }) => ({
    objects: host.listObjects(session, instance),
  })),
  'partition-call': (hsm, session, fields, timeoutMs) =>
    fields.instance === NO_INSTANCE ? { rv: 0, values: [] } : call(hsm, session, fields, timeoutMs),
  'partition-upload': hosted<'partition-upload'>((host, session, fields) => {
    host.upload(session, fields);
    return {};
  }),
  'partition-download': hosted<'partition-download'>((host, session, fields) => ({
    piece: host.download(session, fields),
  })),
  'partition-direct': permitDirect,
};
