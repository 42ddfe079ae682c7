export { compileCostMax, compileGoRegexp, compileGoSubmatch, GoRegexpError } from './compile.ts';
export { type GoRegexpBudget, GoRegexpBudgetError } from './metered-regexp.ts';
export { isPortablePattern } from './survey.ts';
