import { testAtomicBursts } from "./atomic-bursts.js";

testAtomicBursts("memory");
