// What the check needs to know about an application, whichever token answers it.
import { CKA, CKU } from '../../core/pkcs11.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import type { Profile } from '../../protocol/p11/mechanism-table.js';
import { readAttributes } from '../trace/softhsm-keys.js';
import type { FinishedCall } from '../trace/tracer.js';

type Application = FinishedCall['application'];
export type Attributes = readonly P11Attribute[] | undefined;

/** With `--softhsm`, SoftHSM2 answers whatever the installation's profile is. */
export const findAnsweringProfile = ({ tokens, options }: Application): Profile =>
  tokens ? 'softhsm' : options.profile;

interface SessionState {
  /** known only for a token whose label the user chose */
  readonly label: string | undefined;
  readonly hasUser: boolean;
}

export function findSession(application: Application, handle: number): SessionState | undefined {
  if (application.tokens) {
    const client = application.tokens.sessions.get(handle)?.client;
    return (
      client && { label: client.partition.info?.label, hasUser: client.login.user === CKU.USER }
    );
  }
  const view = application.sessions.get(handle)?.view;
  return view && { label: undefined, hasUser: view.user === 'user' };
}

const DESCRIBING = [CKA.CLASS, CKA.KEY_TYPE, CKA.LABEL, CKA.ID];

/** Reads the public attributes of an object that a call has used. Never rejects. */
export function readObject(
  application: Application,
  { session, object }: { readonly session: number; readonly object: number },
): Attributes | Promise<Attributes> {
  const { tokens } = application;
  if (tokens) {
    const own = tokens.sessions.get(session);
    return own && readAttributes(own, object, tokens.version).catch(() => undefined);
  }
  // an HSM has only the sizes and curves that CloudHSM has
  const view = application.sessions.get(session)?.view;
  const known = view?.objectAt(object);
  if (!view || !known) return undefined;
  return DESCRIBING.flatMap((type) => {
    const value = view.attribute(known, type);
    return typeof value === 'string' ? [] : { type, value };
  });
}
