// Builds and runs yardsticks: C programs that do the same work as the library, for comparison. The main thread uses it.

import Foundation
import Platform

/// A C reference program, compiled from `Bench/Yardsticks`.
package struct Yardstick {
    private let executable: URL
    private let workingFolder: URL

    static var sourceFolder: URL {
        URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
            .deletingLastPathComponent().appendingPathComponent("Yardsticks")
    }

    /// The compiler for programs that are written for 512-bit vectors, but also run without AVX-512.
    ///
    /// Without AVX-512 it is Clang, which comes with Swift. gcc would keep such vectors in memory.
    package static var compilerForWideVectors: String { InstructionSet.avx512.isAvailable ? "gcc" : "clang" }

    /// Compiles `sources` into `scratch`. If they are missing or do not compile, it prints the reason and returns nil.
    package init?(
        _ name: String, compiler: String = "gcc", sources: [String], options: [String], scratch: String
    ) {
        guard
            let executable = Self.compile(
                name, compiler: compiler, sources: sources, options: options, scratch: scratch)
        else { return nil }
        self.executable = executable
        workingFolder = URL(fileURLWithPath: scratch)
    }

    /// Compiles `sources` and returns the resulting file in `scratch`. If that fails, it prints the reason and returns
    /// nil.
    static func compile(
        _ name: String, compiler: String, sources: [String], options: [String], scratch: String
    ) -> URL? {
        let folder = sourceFolder
        let files = sources.map { folder.appendingPathComponent($0) }
        guard files.allSatisfy({ FileManager.default.fileExists(atPath: $0.path) }) else {
            print("C reference program \(name) not found in \(folder.path): there are no ratios to it")
            return nil
        }
        let workingFolder = URL(fileURLWithPath: scratch)
        let product = workingFolder.appendingPathComponent(name)
        do {
            try FileManager.default.createDirectory(at: workingFolder, withIntermediateDirectories: true)
            let env = URL(fileURLWithPath: "/usr/bin/env")
            _ = try output(
                of: env, [compiler, "-w"] + options + files.map(\.path) + ["-o", product.path, "-lm"],
                in: workingFolder
            )
        } catch {
            print("C reference program \(name) does not compile on this machine: \(error)")
            return nil
        }
        return product
    }

    /// Runs the program with `arguments` in the scratch folder, and returns its output.
    package func run(_ arguments: [String]) throws -> String {
        try Self.output(of: executable, arguments, in: workingFolder)
    }

    /// A program ended with an exit code other than 0.
    package struct Failure: Error, CustomStringConvertible {
        let command: String
        let code: Int32

        package var description: String { "\(command) ended with exit code \(code)" }
    }

    static func output(of program: URL, _ arguments: [String], in folder: URL) throws -> String {
        let process = Process()
        let pipe = Pipe()
        process.executableURL = program
        process.arguments = arguments
        process.currentDirectoryURL = folder
        process.standardInput = FileHandle.nullDevice
        process.standardOutput = pipe
        try process.run()
        let data = try pipe.fileHandleForReading.readToEnd() ?? Data()
        process.waitUntilExit()
        guard process.terminationStatus == 0 else {
            throw Failure(command: ([program.path] + arguments).joined(separator: " "), code: process.terminationStatus)
        }
        return String(decoding: data, as: UTF8.self)
    }
}
