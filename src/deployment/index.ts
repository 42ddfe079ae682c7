export { ReportError } from './input/report.ts';
export { planDeployment } from './plans/deployment.ts';
export { planExec, planListing, planListingPreparation, planLogs } from './plans/inspection.ts';
export { planDerivation, planPreparation } from './plans/preparation.ts';
export { planTask } from './plans/task.ts';
export { planVerification, planVerificationPreparation } from './plans/verification.ts';
export { type Condition, formatStep, type Tolerance } from './script/step.ts';
