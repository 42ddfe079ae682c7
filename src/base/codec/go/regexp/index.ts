export {
  compileCostMax,
  compileGoRegexp,
  compileGoRegexpForManyTexts,
  compileGoSubmatch,
  type GoRegexpBudget,
  GoRegexpBudgetError,
  GoRegexpError,
} from './compile.ts';
export { isPortablePattern } from './survey.ts';
