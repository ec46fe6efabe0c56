import { defineConfig } from 'vitest/config';

// starts one cluster for all tests, and sets its variables in each worker's environment
export default defineConfig({ test: { globalSetup: 'keyspan/testing/setup' } });
