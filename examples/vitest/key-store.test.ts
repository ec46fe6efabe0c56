import { test as base } from 'keyspan/vitest';
import { expect } from 'vitest';
import { KeyStore } from './key-store.js';

const test = base.extend<{ store: KeyStore }>({
  store: async ({ keyspan }, use) => {
    // each test gets a token that looks empty
    const store = new KeyStore(await keyspan.token());
    store.create('releases');
    await use(store);
    store.close();
  },
});

test('a signature fits only its message', ({ store }) => {
  const signature = store.sign('releases', 'version 1');
  store.verify('releases', 'version 1', signature);
  expect(() => store.verify('releases', 'version 2', signature)).toThrow('CKR_SIGNATURE_INVALID');
});

test('signs while an HSM is down', async ({ keyspan, store }) => {
  await keyspan.hsm('a').kill();
  store.verify('releases', 'version 1', store.sign('releases', 'version 1'));
});

test('signs after its session is lost', async ({ keyspan, store }) => {
  await keyspan.fault({ call: 'C_Sign', error: 'CKR_SESSION_HANDLE_INVALID' });
  store.verify('releases', 'version 1', store.sign('releases', 'version 1'));
});
