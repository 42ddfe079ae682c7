import { describeUpgrade } from '../upgraded-applications.ts';

describeUpgrade('0.8.0');
