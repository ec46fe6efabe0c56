import type { FaultScene } from '../faults/fault-scene.js';
import { operate } from '../faults/stepped-fault.js';

export const cryptoUser = (username: string): { username: string; role: 'crypto-user' } => ({
  username,
  role: 'crypto-user',
});

/** A cluster's admin, who manages its crypto-users. */
export class UserAdmin {
  readonly #scene: FaultScene;
  #session = '';

  constructor(scene: FaultScene) {
    this.#scene = scene;
  }

  async logIn(): Promise<this> {
    const { admin } = await operate(this.#scene, 'Credentials');
    const { session } = await operate(this.#scene, 'UserLogin', { ...admin, role: 'admin' });
    this.#session = session;
    return this;
  }

  create(username: string, password = 'password-1'): Promise<unknown> {
    const user = { ...cryptoUser(username), password };
    return operate(this.#scene, 'UserCreate', { session: this.#session, ...user });
  }

  delete(username: string): Promise<unknown> {
    const user = cryptoUser(username);
    return operate(this.#scene, 'UserDelete', { session: this.#session, ...user });
  }

  changePassword(username: string, password: string): Promise<unknown> {
    const user = { ...cryptoUser(username), password };
    return operate(this.#scene, 'UserChangePassword', { session: this.#session, ...user });
  }
}
