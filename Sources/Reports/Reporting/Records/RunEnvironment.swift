// Describes where a record comes from: command line, seed, machine, toolchain and version.

import CPlatformShims
import FoundationEssentials
import Glibc
public import Platform

/// The command, the machine and the time that a record comes from. In JSON its keys are at the top level of the record.
public struct RunEnvironment: Codable, Sendable {
    /// The machine as its kernel describes it.
    public struct Machine: Codable, Sendable {
        /// The processor's name, or its architecture if the kernel has no name for it.
        public let processor: String
        /// The processor's architecture, such as `x86_64`.
        public let architecture: String
        /// The number of online CPUs, including those that this process may not use.
        public let onlineCPUs: Int
        /// The size of the machine's memory.
        public let memoryBytes: UInt64
        /// The kernel's name and release, such as `Linux 6.1.0`.
        public let kernel: String
        /// The settings of the kernel that change measured times.
        public var kernelSettings: KernelSettings?
    }

    /// The tools that built the program.
    public struct Toolchain: Codable, Sendable {
        /// The major and minor version of the Swift standard library in use.
        public let swift: String
        /// The C compiler of the same toolchain, with the revision of its build.
        public let compiler: String
        /// Whether this is a debug build. Such a build is slow, so its times and rates are meaningless.
        public let debug: Bool
    }

    /// The version of this project.
    public static let version = "0.11.0"

    /// The version of the record's format.
    public let schema: Int
    /// The words of the command that wrote the record.
    public let commandLine: [String]
    /// The seed of the random numbers. Nil if the command names none.
    public let seed: UInt64?
    /// The machine that ran the command.
    public let machine: Machine
    /// The tools that built the program.
    public let toolchain: Toolchain
    /// The version of RelaxedSGD that wrote the record.
    public let version: String
    /// The time when the run began, as ISO 8601 in UTC. Nil in a reproducible record, because such a record has the
    /// same bytes in every run.
    public let startedAt: String?

    /// Describes this process and its machine.
    public init(
        schema: Int = 1, seed: UInt64?, commandLine: [String] = CommandLine.arguments, isReproducible: Bool = false
    ) {
        self.schema = schema
        self.seed = seed
        self.commandLine = commandLine
        machine = .current
        toolchain = .current
        version = Self.version
        startedAt = isReproducible ? nil : Date().formatted(.iso8601)
    }
}

extension RunEnvironment.Machine {
    static var current: Self {
        var name = utsname()
        unsafe uname(&name)
        let architecture = text(name.machine)
        return Self(
            processor: processorName() ?? architecture,
            architecture: architecture,
            onlineCPUs: sysconf(Int32(_SC_NPROCESSORS_ONLN)),
            memoryBytes: UInt64(max(0, sysconf(Int32(_SC_PHYS_PAGES)))) * UInt64(max(0, sysconf(Int32(_SC_PAGESIZE)))),
            kernel: "\(text(name.sysname)) \(text(name.release))", kernelSettings: KernelSettings())
    }

    /// The name of the first CPU in `/proc/cpuinfo`. arm64 kernels have no name there, but may know the board.
    private static func processorName() -> String? {
        let list = (try? String(contentsOfFile: "/proc/cpuinfo", encoding: .utf8)) ?? ""
        for line in list.split(separator: "\n") where line.hasPrefix("model name") {
            let name = line.drop { $0 != ":" }.dropFirst().trimmingPrefix { $0 == " " }
            if !name.isEmpty { return String(name) }
        }
        let board = try? String(contentsOfFile: "/sys/firmware/devicetree/base/model", encoding: .utf8)
        return board.map { $0.filter { $0 != "\0" } }
    }

    private static func text<Field>(_ field: Field) -> String {
        unsafe withUnsafeBytes(of: field) { unsafe String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
    }
}

extension RunEnvironment.Toolchain {
    static var current: Self {
        // Keep only the major and minor version. The patch number is 0 in every release.
        let library = _SwiftStdlibVersion.current.description.split(separator: ".").prefix(2)
        // Test the DEBUG flag and not the assertion mode, because this module keeps its assertions in release builds.
        #if DEBUG
            let debug = true
        #else
            let debug = false
        #endif
        return unsafe Self(
            swift: library.joined(separator: "."), compiler: String(cString: relaxed_compiler()), debug: debug)
    }
}
