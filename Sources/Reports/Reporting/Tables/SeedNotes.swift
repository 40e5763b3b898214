// Formats notes on runs with several seeds, so that each note appears once.

import Measurement

/// The lines below a table that say something about single runs.
enum SeedNotes {
    /// A note that applies to one or more runs of an algorithm. Each run has its own text, but the texts differ at most
    /// in their numbers.
    private struct Note {
        let algorithm: String
        /// The letters of the text, by which texts with different numbers are matched.
        let letters: String
        var runs: [(seed: UInt64, text: String)] = []

        /// The runs that the note is about, and its text. It lists the seeds, unless all `count` runs of the algorithm
        /// have the same text.
        func line(ofRuns count: Int) -> (runs: String, text: String) {
            let (seed, text) = runs[0]
            if runs.contains(where: { $0.text != text }) {
                let others = Quantity.plural(runs.count - 1, "more run")
                return ("\(algorithm), seed \(seed)", "\(text) (similar in \(others))")
            }
            if runs.count == count { return (algorithm, text) }
            let seeds = Set(runs.map(\.seed)).sorted().map { "\($0)" }
            return ("\(algorithm), \(seeds.count == 1 ? "seed" : "seeds") \(seeds.joined(separator: ", "))", text)
        }
    }

    /// A line for each text, in order of first appearance. `texts` returns the notes on one run.
    static func lines(on records: [RunRecord], _ texts: (RunRecord) -> [String?]) -> String {
        var notes: [Note] = []
        for record in records {
            let algorithm = record.settings.algorithm
            for case let text? in texts(record) {
                let letters = text.filter(\.isLetter)
                let index = notes.firstIndex { $0.algorithm == algorithm && $0.letters == letters } ?? notes.count
                if index == notes.count { notes.append(Note(algorithm: algorithm, letters: letters)) }
                notes[index].runs.append((record.settings.seed, text))
            }
        }
        let lines = notes.map { note in note.line(ofRuns: records.count { $0.settings.algorithm == note.algorithm }) }
        // Algorithms with the same text share a line.
        return lines.map(\.text).distinct.map { text in
            lines.filter { $0.text == text }.map(\.runs).listed("and") + ": \(text)\n"
        }.joined()
    }
}
