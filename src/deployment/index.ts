export { ReportError } from './input/report.ts';
export { planDeployment, planPreparation } from './plan.ts';
export { formatStep } from './steps/step.ts';
