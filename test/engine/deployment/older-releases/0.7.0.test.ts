import { describeUpgrade } from '../upgraded-applications.ts';

describeUpgrade('0.7.0');
