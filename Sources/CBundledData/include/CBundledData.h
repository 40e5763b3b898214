// This target only carries the bundled data set. It is written in C, because for a Swift target with resources SwiftPM
// generates code that imports the whole of Foundation, and with it ICU.
