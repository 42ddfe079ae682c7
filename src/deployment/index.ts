export { ReportError } from './input/report.ts';
export { planDeployment, planPreparation, planVerification, planVerificationPreparation } from './plan.ts';
export { formatStep } from './steps/step.ts';
