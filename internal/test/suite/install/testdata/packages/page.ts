// A web page with one live query.
import { Cluster } from "syncsh";
import { Seats } from "./objects.js";

const left = await new Seats(new Cluster("/syncsh")).live.left();
left.onChange((value) => console.log(value));
