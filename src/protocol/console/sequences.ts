// The console's actions of several steps. The daemon runs them, so that they do not stop halfway
// when their page is closed.
import { REGION } from '../../core/arn.js';
import { action, returns } from '../action.js';
import { anything, int, list, object, oneOf, optional, text } from '../schema.js';

const id = text({ max: 64 });
const password = text({ min: 0, max: 1_024 });
const place = {
  account: text({ pattern: /^\d{12}$/, max: 12 }),
  region: text({ max: 32, pattern: REGION }),
};

export const SEQUENCES = {
  /** stops at the first action that fails */
  InOrder: action(
    object({ steps: list(object({ action: id, params: anything }), { max: 64 }) }),
    returns(),
  ),
  /** logs in, makes one change, and logs out */
  AsAdmin: action(
    object({
      admin: object({ cluster: id, username: id, password }),
      action: oneOf('UserCreate', 'UserChangePassword', 'UserDelete'),
      params: anything,
    }),
    returns(),
  ),
  /** leaves no cluster if it fails */
  ClusterRestore: action(
    object({ backup: id, hsms: int({ min: 1, max: 28 }) }),
    returns<{ readonly id: string }>(),
  ),
  /** deletes one HSM, or else all of them and the cluster */
  ClusterDelete: action(object({ ...place, cluster: id, hsm: optional(id) }), returns()),
  /** with `adminPassword`, it also creates `kmsuser` */
  KeyStoreCreate: action(
    object({
      ...place,
      cluster: id,
      name: text({ min: 0, max: 1_024 }),
      password,
      adminPassword: optional(password),
    }),
    returns<{ readonly id: string }>(),
  ),
  /** disconnecting takes a while under `--time-scale` */
  KeyStoreAwaitDisconnection: action(object({ id }), returns()),
};
