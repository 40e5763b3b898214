import Compression
import Kernels
import Platform
import Testing

@testable import Training

@Suite struct SettingTreeTests {
    private static let inner = SettingSyntax(plus: .joinsParts, keys: ["a": ["k", "j"], "b": ["m"]])
    private static let outer = SettingSyntax(parts: ["codec": inner])
    private static let pieces = [
        ",", ":", "=", "+", ";", "[", "]", "\"", "\\", "\n", " ", "a", "k=", "1", "1e+3", "file:", "codec=", "\u{301}",
    ]

    private func text(_ random: inout RandomStream, most: Int = 4) -> String {
        (0..<Int.random(in: 0...most, using: &random)).map { _ in Self.pieces.randomElement(using: &random)! }.joined()
    }

    private func tree(_ random: inout RandomStream, _ syntax: SettingSyntax, depth: Int = 0) -> SettingTree {
        var made = SettingTree(Bool.random(using: &random) ? "a" : "b", syntax: syntax)
        for key in ["k", "j", "m", "codec"].shuffled(using: &random).prefix(.random(in: 0...4, using: &random)) {
            switch Int.random(in: 0..<(depth < 3 ? 6 : 4), using: &random) {
            case 0: made[key] = .number(1000, spelled: "1e+3")
            case 1: made[key] = .text(text(&random))
            case 2: made[key] = .file(marker: "file:", path: "p" + text(&random))
            case 3 where key != "codec": made[key] = .words([.text("constant"), .number(8, spelled: "8")])
            default: made[key] = SettingValue(tree(&random, syntax.parts[key] ?? .plain, depth: depth + 1))
            }
        }
        return made
    }

    @Test func `a printed tree is read as the same tree, and its identity has no order`() throws {
        var random = RandomStream(seed: 1, for: .madeUpData)
        for _ in 0..<600 {
            let made = tree(&random, Self.outer)
            try #require(SettingTree(parsing: made.description, Self.outer) == made)
            var other = made
            other.entries.shuffle(using: &random)
            try #require(other.identity { _ in [] }.description == made.identity { _ in [] }.description)
        }
    }

    @Test func `any text is parsed, and a list loses no character`() throws {
        var random = RandomStream(seed: 2, for: .madeUpData)
        for line in (0..<3000).map({ _ in "a:" + text(&random, most: 14) }) + [String(repeating: "a:k=[", count: 2000)]
        {
            try #require(SettingTree(parsing: line, Self.outer).description.unicodeScalars.first == "a")
            try #require(SettingTree.items(of: line).joined(separator: ",") == line)
            _ = try? Algorithm(parsing: "diloco:outer=" + line)
            _ = try? CodecConfiguration(parsing: line)
        }
    }
}
