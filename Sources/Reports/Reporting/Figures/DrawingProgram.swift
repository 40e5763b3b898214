// Runs a program that draws, such as gnuplot.

import FoundationEssentials
import Glibc
import Platform

extension Gnuplot {
    /// Runs a script, which must set the terminal, and returns the drawing.
    ///
    /// The drawing depends on nothing but the script. `-d` makes gnuplot ignore `~/.gnuplot` and the system's
    /// `gnuplotrc`. GNUTERM is removed from the environment: gnuplot would open the terminal that it names before
    /// reading the script, and that terminal may need a display.
    static func run(
        _ script: String, as format: Format, environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws -> [UInt8] {
        let program = DrawingProgram(
            name: "gnuplot", arguments: ["-d"],
            installation: "`apt install gnuplot-nox`, or without root `conda install gnuplot`")
        let drawing = try program.run(script, as: format, environment: environment.filter { $0.key != "GNUTERM" })
        guard format == .svg else { return drawing }
        // gnuplot copies these two sequences from a name without escaping them, and XML forbids them in plain text.
        let escaped = drawing.replacing("]]>".utf8, with: "]]&gt;".utf8)
        return escaped.replacing("&#x".utf8, with: "&amp;#x".utf8)
    }
}

/// A program that reads a text from standard input, and writes a drawing to standard output.
struct DrawingProgram {
    let name: String
    let arguments: [String]
    /// The installation hint for the error that says the program is missing.
    let installation: String

    /// Throws `InputError` if the program is not installed, and `FileWriteError` if it fails.
    func run(
        _ input: String, as format: Gnuplot.Format, environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws -> [UInt8] {
        // Temporary files for the process, indexed by its descriptors: 0 for input, 1 for output and 2 for errors.
        let files = unsafe (0..<3).compactMap { _ in unsafe tmpfile() }
        defer { for index in unsafe files.indices { unsafe fclose(files[index]) } }
        guard unsafe files.count == 3, unsafe fputs(input, files[0]) >= 0, unsafe fflush(files[0]) == 0 else {
            throw FileWriteError(path: "a temporary file", reason: unsafe String(cString: strerror(errno)))
        }
        unsafe rewind(files[0])
        var actions = unsafe posix_spawn_file_actions_t()
        unsafe posix_spawn_file_actions_init(&actions)
        defer { unsafe posix_spawn_file_actions_destroy(&actions) }
        for number in 0..<3 { unsafe posix_spawn_file_actions_adddup2(&actions, fileno(files[number]), Int32(number)) }
        let variables = environment.map { "\($0.key)=\($0.value)" }
        var process = pid_t()
        let spawnError = unsafe Self.withCStrings([name] + arguments) { arguments in
            unsafe Self.withCStrings(variables) { variables in
                unsafe posix_spawnp(&process, name, &actions, nil, arguments, variables)
            }
        }
        let notInstalled = InputError(
            at: name, found: "no such program", expected: "\(name) on the PATH: \(installation)")
        guard spawnError == 0 else { throw notInstalled }
        var status: Int32 = 0
        while unsafe waitpid(process, &status, 0) < 0 && errno == EINTR {}
        guard status == 0 else {
            // Exit code 127 means that the program could not be executed. `status` has the code in its second byte.
            if status == 127 << 8 { throw notInstalled }
            let message = String(decoding: unsafe Self.content(of: files[2]), as: UTF8.self)
            throw FileWriteError(path: "\(name)'s drawing", reason: message.printable)
        }
        let drawing = unsafe Self.content(of: files[1])
        // Check that the drawing is complete, because gnuplot does not report a full disk or a file size limit.
        guard String(decoding: drawing.suffix(16), as: UTF8.self).contains(format.ending) else {
            throw FileWriteError(
                path: "\(name)'s drawing", reason: "it ends after \(drawing.count) bytes; is /tmp full?")
        }
        return drawing
    }

    /// Calls `body` with the texts as a null-terminated array of C strings.
    private static func withCStrings<Result>(
        _ texts: [String], _ body: (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>) -> Result
    ) -> Result {
        var pointers = unsafe texts.map { unsafe strdup($0) } + [nil]
        defer { for i in unsafe pointers.indices { unsafe free(pointers[i]) } }
        return unsafe pointers.withUnsafeMutableBufferPointer { unsafe body($0.baseAddress!) }
    }

    private static func content(of file: UnsafeMutablePointer<FILE>) -> [UInt8] {
        unsafe fseek(file, 0, SEEK_END)
        let size = unsafe max(0, ftell(file))
        unsafe rewind(file)
        return unsafe [UInt8](uninitialised: size) { buffer, count in
            count = unsafe fread(buffer.baseAddress, 1, size, file)
        }
    }
}
