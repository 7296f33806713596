import { testRandomLives } from "./random-lives.js";

testRandomLives("memory");
