// Replaces `@FILE` on a command line by the arguments in that file. The main thread uses this code.

import CommandOptions
import Glibc
import Platform
import Training

/// A text file with one argument of `train` or `staleness` on each line.
enum ArgumentFile {
    /// One argument: an option with its value, or the path of the data.
    private struct Argument {
        /// What the argument sets: the name of an option or of a swept setting. Empty for the path of the data.
        let subject: String
        let words: [String]
        var isFromFile = false
    }

    /// The maximum number of arguments. The time to parse a command line grows with the square of its length.
    private static let mostArguments = 500
    private static let mostBytes = 1 << 20

    /// Replaces each `@FILE` in `words` by the arguments in that file. `words` begins with the verb. An argument from a
    /// file is dropped if a later argument sets the same thing.
    static func expanding(_ words: [String]) throws(InputError) -> [String] {
        guard let verb = words.first.flatMap(Verb.init), OptionGrid.verbs.contains(verb),
            words.contains(where: { $0.hasPrefix("@") })
        else { return words }
        var arguments: [Argument] = []
        var rest = words.dropFirst()
        while let word = rest.popFirst() {
            let next: [Argument]
            if word == "--" {
                next = [Argument(subject: "", words: [word] + rest)]
                rest = []
            } else if word.hasPrefix("@"), unsafe access(word, F_OK) != 0 {
                // No file has the literal name `@FILE`, so this word is not a data file. Read the arguments from FILE.
                next = try read(String(word.dropFirst()))
            } else {
                let takesValue = word.hasPrefix("--") && Options.named(String(word.dropFirst(2)))?.isFlag == false
                var argumentWords = [word]
                if takesValue, let value = rest.popFirst() { argumentWords.append(value) }
                next = [Argument(subject: subject(of: argumentWords), words: argumentWords)]
            }
            let subjects = Set(next.map(\.subject))
            arguments.removeAll { $0.isFromFile && subjects.contains($0.subject) }
            arguments += next
        }
        return [words[0]] + arguments.flatMap(\.words)
    }

    private static func read(_ path: String) throws(InputError) -> [Argument] {
        let expected = "a file with an option on each line"
        let file = try TextLines(reading: path, expected: expected, atMost: mostBytes)
        var arguments: [Argument] = []
        for (index, line) in file.lines.enumerated() {
            let words = try words(of: line, at: file.place(index))
            if words.isEmpty { continue }
            let argument = Argument(subject: subject(of: words), words: words, isFromFile: true)
            if argument.subject.isEmpty && arguments.contains(where: \.subject.isEmpty) {
                throw InputError(
                    at: file.place(index), found: TextLines.shown(line),
                    expected: "an option, which begins with --: an earlier line names the data")
            }
            guard arguments.count < mostArguments else {
                throw InputError(at: file.name, found: "more than \(mostArguments) arguments", expected: expected)
            }
            arguments.append(argument)
        }
        // Refuse an empty file. Otherwise a file that a script failed to fill would start a run on the bundled data.
        if arguments.isEmpty { throw InputError(at: file.name, found: "no arguments", expected: expected) }
        return arguments
    }

    /// Splits a line into words. A line has nothing, the data, a flag, or an option and its value. Spaces within a
    /// value need no quotes.
    static func words(of line: Substring, at place: String) throws(InputError) -> [String] {
        func refusal(_ expected: String) -> InputError {
            InputError(at: place, found: TextLines.shown(line), expected: expected)
        }
        var rest = line.drop(while: \.isWhitespace)
        if isBlankOrComment(rest) { return [] }
        if rest.hasPrefix("@") { throw refusal("an option: a file of arguments cannot name another one") }
        var words: [String] = []
        if rest.hasPrefix("--") {
            let name = rest.prefix { !$0.isWhitespace && $0 != "=" }
            words = [String(name)]
            rest = rest.dropFirst(name.count)
            rest = (rest.hasPrefix("=") ? rest.dropFirst() : rest).drop(while: \.isWhitespace)
        }
        if let quote = rest.first, quote == "'" || quote == "\"" {
            let parts = rest.dropFirst().split(separator: quote, maxSplits: 1, omittingEmptySubsequences: false)
            // Only a comment may follow the closing quote.
            guard parts.count == 2, isBlankOrComment(parts[1]) else {
                throw refusal("one value between two quotation marks")
            }
            words.append(String(parts[0]))
        } else {
            let commentStart = rest.firstRange(of: /\s#/)?.lowerBound ?? rest.endIndex
            var value = rest.hasPrefix("#") ? "" : rest[..<commentStart]
            while value.last?.isWhitespace == true { value.removeLast() }
            if value.contains(/\s--[a-z]/) { throw refusal("one option on each line") }
            if !value.isEmpty { words.append(String(value)) }
        }
        if let name = words.first, name.hasPrefix("--"), let option = Options.named(String(name.dropFirst(2))),
            option.isFlag != (words.count == 1)
        {
            throw refusal(option.isFlag ? "\(name) without a value" : "a value after \(name)")
        }
        return words
    }

    private static func isBlankOrComment(_ text: Substring) -> Bool {
        guard let first = text.first(where: { !$0.isWhitespace }) else { return true }
        return first == "#"
    }

    /// The `Argument.subject` of an argument: "epochs" for `--epochs 3` and for `--sweep epochs=1,2`. A name that is
    /// not an option gets a leading hyphen, such as "-period" for `--sweep period=4,16`.
    private static func subject(of words: [String]) -> String {
        guard words[0].hasPrefix("-"), words[0] != "-" else { return "" }
        let parts = words.joined(separator: "=").split(separator: "=").map { String($0.drop { $0 == "-" }) }
        let isSweep = parts[0] == Options.run.sweep.facts.name && parts.count > 1
        let name = parts[isSweep ? 1 : 0]
        // A swept name without hyphens may be a setting of an algorithm. It then does not override the option of the
        // same name.
        if isSweep, !words.joined().contains("--" + name),
            Algorithm.builtIn.contains(where: { $0.facts.settings.contains { $0.key == name } })
        {
            return "-" + name
        }
        return Options.named(name)?.name ?? "-" + name
    }
}
