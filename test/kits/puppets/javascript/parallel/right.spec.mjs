import { declareParallelTest } from '../parallel-test.mjs';

declareParallelTest('right', 'left');
