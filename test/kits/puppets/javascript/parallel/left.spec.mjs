import { declareParallelTest } from '../parallel-test.mjs';

declareParallelTest('left', 'right');
