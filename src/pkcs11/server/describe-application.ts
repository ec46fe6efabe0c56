import { CKU } from '../../core/pkcs11.js';
import type { ConnectedApplication, TokenUse } from '../../protocol/console/application-views.js';
import { describeProgram } from '../../protocol/p11/frames.js';
import { P11_DIALECT } from '../../protocol/p11/wire.js';
import type { TokenApplication } from '../softhsm/token-application.js';
import type { Application } from './application.js';

export function describeApplication(application: Application): ConnectedApplication {
  const { id, program, options, connectedMs, tokens } = application;
  return {
    application: id,
    ...describeProgram(program),
    library: nameLibrary(application),
    isLocal: options.isLocal,
    peer: options.peer,
    connectedMs,
    tokens: tokens ? listTokenUses(tokens) : listClusterUses(application),
  };
}

function nameLibrary({ options: { cloudHsm }, version }: Application): string {
  if (cloudHsm) return `CloudHSM client (${cloudHsm.component})`;
  return version === P11_DIALECT ? "Keyspan's module" : "p11-kit's client";
}

function listTokenUses({ sessions }: TokenApplication): TokenUse[] {
  const clients = new Set([...sessions.values()].map(({ client }) => client));
  return [...clients].map(({ partition, sessions: { size }, login: { user } }) => ({
    label: partition.info?.label ?? partition.serial,
    sessions: size,
    login: user === undefined ? undefined : user === CKU.SO ? 'security officer' : 'user',
  }));
}

function listClusterUses(application: Application): TokenUse[] {
  const views = new Map([...application.sessions.values()].map(({ slot, view }) => [slot, view]));
  return [...views].map(([slot, view]) => ({
    label: view.cluster.id,
    sessions: application.listSessions(slot).length,
    login: view.user && view.session.username,
  }));
}
