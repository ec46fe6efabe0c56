// What the check needs to know about an application, whichever token answers it.
import { CKA, CKU } from '../../core/pkcs11.js';
import { SOFTHSM_UTIL } from '../../protocol/keyspan/record.js';
import type { Profile } from '../../protocol/p11/mechanism-table.js';
import type { Attributes, ObservedApplication } from '../observed-application.js';
import { Application } from '../server/application.js';
import type { ObjectClass } from '../../protocol/hsm/objects.js';

export type { Attributes };

/** With `--softhsm`, SoftHSM2 answers whatever the installation's profile is. */
export const findAnsweringProfile = ({ softHsm, options }: ObservedApplication): Profile =>
  softHsm ? 'softhsm' : options.profile;

/** It only prepares tokens, with calls that nobody can change, and never runs against CloudHSM. */
export const isSoftHsmUtil = ({ program }: ObservedApplication): boolean =>
  program?.program === SOFTHSM_UTIL;

const findView = (application: ObservedApplication, session: number) =>
  application instanceof Application ? application.sessions.get(session)?.view : undefined;

interface SessionState {
  /** known only for a token whose label the user chose */
  readonly label: string | undefined;
  /** tells its token from others, as well as that is possible */
  readonly token: string | undefined;
  readonly hasUser: boolean;
  readonly hasParentsLogin?: boolean;
}

export function findSession(
  application: ObservedApplication,
  handle: number,
): SessionState | undefined {
  const state = application.softHsm?.findSession(handle);
  if (state) {
    const { label, serial, user, lacksOwnLogin = false } = state;
    const hasParentsLogin = lacksOwnLogin && user !== undefined;
    return { label, token: serial ?? label, hasUser: user === CKU.USER, hasParentsLogin };
  }
  const view = findView(application, handle);
  return view && { label: undefined, token: undefined, hasUser: view.user === 'user' };
}

/** Whether a session's cluster was created outside FIPS mode, as it would have been on AWS. */
export function hasChosenNonFips(application: ObservedApplication, session: number): boolean {
  const record = findView(application, session)?.cluster.record;
  return record !== undefined && record.origin !== 'installation' && record.mode !== 'FIPS';
}

/** Counts the token objects that a session can see in a cluster. Undefined for SoftHSM2. */
export const countTokenObjects = (
  application: ObservedApplication,
  session: number,
  of: ObjectClass,
): number | undefined => findView(application, session)?.countTokenObjects(of);

export const countSessions = (application: ObservedApplication): number =>
  application instanceof Application
    ? (application.tokens ?? application).sessions.size
    : (application.softHsm?.sessionCount ?? 0);

/** Returns an id that outlasts the object's handle. A watched library's objects have none. */
export function findObjectId(
  application: ObservedApplication,
  { session, object }: { readonly session: number; readonly object: number },
): string | undefined {
  if (!(application instanceof Application)) return undefined;
  const client = application.tokens?.sessions.get(session)?.client;
  if (client) return client.objects.findFile(object);
  return findView(application, session)?.objectAt(object)?.id;
}

const DESCRIBING = [CKA.CLASS, CKA.KEY_TYPE, CKA.LABEL, CKA.ID];

/** Reads the public attributes of an object that a call has used. Never rejects. */
export function readObject(
  application: ObservedApplication,
  { session, object }: { readonly session: number; readonly object: number },
): Attributes | Promise<Attributes> {
  if (application.softHsm) return application.softHsm.readObject(session, object);
  // an HSM has only the sizes and curves that CloudHSM has
  const view = findView(application, session);
  const known = view?.objectAt(object);
  if (!view || !known) return undefined;
  return DESCRIBING.flatMap((type) => {
    const value = view.attribute(known, type);
    return typeof value === 'string' ? [] : { type, value };
  });
}

/** The real flags of an object that a call has created. Only watched programs report them. */
export function readNewFlags(
  application: ObservedApplication,
  object: unknown,
): Map<number, boolean> {
  const read = application.life && application.softHsm?.readObject(0, object as number);
  const attributes = read instanceof Promise ? [] : (read ?? []);
  return new Map(
    attributes.flatMap(({ type, value }) => (typeof value === 'boolean' ? [[type, value]] : [])),
  );
}
