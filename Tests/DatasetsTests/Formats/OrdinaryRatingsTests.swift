import Datasets
import Platform
import TestSupport
import Testing

/// Matrix Market files, and ratings that are missing or repeated.
@Suite struct OrdinaryRatingsTests {
    private let scratch = try! Scratch()

    private func read(_ text: String, needsRatings: Bool = true) throws -> RatingsReader.Loaded {
        var options = RatingsReader.Options()
        options.needsRatings = needsRatings
        let reader = RatingsReader(team: try WorkerTeam(placement: .unpinned(workers: 1)), options: options)
        return try reader.read(DataInput(scratch.file("ratings", text), format: .ratings))
    }

    private func lines(_ data: RatingsDataset) -> [String] {
        (0..<data.rowCount).map { data[$0] }.map {
            "\(data.users[Int($0.user)]) \(data.items[Int($0.item)]) \($0.value)"
        }
    }

    private func matrix(_ kind: String, _ rest: String) -> String { "%%MatrixMarket matrix \(kind)\n%\n\(rest)" }

    @Test(arguments: [
        ("general", []), ("symmetric", ["1 2 4.0", "2 3 -1.5"]), ("Skew-Symmetric", ["1 2 -4.0", "2 3 1.5"]),
    ]) func `the half that a symmetric file leaves out is added`(symmetry: String, added: [String]) throws {
        let text = matrix("coordinate real \(symmetry)", "3 3 3\n1 1 5\n2  1 4\n3\t2 -1.5e+00\n")
        for text in [text, text.replacing("\n", with: "\r\n"), String(text.dropLast())] {
            #expect(try lines(read(text).dataset) == ["1 1 5.0", "2 1 4.0", "3 2 -1.5"] + added)
        }
        #expect(try DataInput(scratch.file("matrix", text)).format == .ratings)
    }

    @Test(arguments: [
        ("coordinate real general", "3 3 3\n1 1 5\n2 1 4\n", "found 2 entries, expected 3"),
        ("coordinate real symmetric", "3 3 3\n1 1 5\n2 1 4\n", "found 2 entries, expected 3"),
        ("coordinate real general", "3 3 1\n1 1 5\n2 1 4\n", "found 2 entries, expected 1"),
        ("coordinate real symmetric", "3 3 2\n1 2 5\n2 1 5\n", ":5: found \"2 1 5\", expected entries on one side"),
        ("coordinate real general", "3 3\n1 1 5\n", ":3: found \"3 3\""), ("array real general", "1 1\n5\n", "array"),
        ("coordinate complex general", "1 1 1\n1 1 5 2\n", "complex"),
        ("coordinate pattern general", "1 1 1\n1 1\n", "pattern"),
    ]) func `a file that does not match its header is refused`(kind: String, rest: String, words: String) {
        let error = #expect(throws: InputError.self) { try read(matrix(kind, rest)) }
        #expect(error?.description.contains(words) == true, "\(String(describing: error))")
    }

    @Test func `damaged matrices are read or refused with their name`() {
        var random = SplitMix(seed: 1)
        let whole = Array(matrix("coordinate real symmetric", "3 3 3\n1 1 5\n2 1 4\n3 2 1.5\n"))
        for round in 0..<300 {
            var text = whole
            text[Int.random(in: 40..<text.count, using: &random)] = "019 \t%\"-.e\n\r\0é".randomElement(using: &random)!
            do {
                let rows = try read(String(text.dropLast(round % 3 == 0 ? round % 31 : 0))).dataset.rowCount
                #expect((1...6).contains(rows))
            } catch {
                #expect((error as? InputError)?.place.hasPrefix(scratch.path) == true)
            }
        }
    }

    @Test func `lines without a rating are left out, unless every line is needed`() throws {
        let text = "user,item,rating\na,7,3\nb,8,\nc,9,NA\nd,7,4\n"
        let found = try read(text)
        #expect(lines(found.dataset) == ["a 7 3.0", "d 7 4.0"] && found.dataset.users.count == 2)
        #expect(found.notes == ["left out: 2 rows have no rating (first in line 3)"])
        #expect(#expect(throws: InputError.self) { try read(text, needsRatings: false) }?.place.hasSuffix(":3") == true)
    }

    @Test func `a time is no rating, whatever the other columns are called`() throws {
        let text = "who,what,timestamp\na,7,881250949\n"
        #expect(throws: InputError.self) { try read(text) }
        #expect(try lines(read(text, needsRatings: false).dataset) == ["a 7 nan"])
    }

    @Test func `a repeated pair counts once in the density`() throws {
        #expect(try read("a,7,1\na,7,2\na,7,3\na,8,4\nb,7,5\n").dataset.density() == 0.75)
    }
}
