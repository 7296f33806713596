import { testAtomicBursts } from "./atomic-bursts.js";
import { testRandomLives } from "./random-lives.js";

testRandomLives("disk");
testAtomicBursts("disk");
