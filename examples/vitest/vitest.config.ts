import { keyspan } from 'keyspan/vitest/config';
import { defineConfig } from 'vitest/config';

export default defineConfig({
  plugins: [keyspan({ hsms: 2, seed: 'seed.yaml' })],
});
