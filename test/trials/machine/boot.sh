# `boot.sh FOLDER PART...` builds the virtual machine in FOLDER and boots it. The machine runs guest.sh and turns off.
set -euo pipefail
folder=$1; shift
root=$folder/root; base=$folder/base

# install_debian FOLDER PACKAGES uses the mirror and the local apt options of the host.
install_debian() {
  [ -d "$1" ] && return
  local file mirror options=(--variant=apt --quiet --dpkgopt=force-unsafe-io "--include=passwd libatomic1 $2")
  for file in /etc/apt/apt.conf.d/99*; do [ -f "$file" ] && options+=("--aptopt=$file"); done
  mirror=$(awk '/^URIs:/ { print $2; exit }' /etc/apt/sources.list.d/debian.sources || true)
  rm -rf --one-file-system "$1.partial"
  mmdebstrap "${options[@]}" trixie "$1.partial" ${mirror:+"$mirror"}
  mv "$1.partial" "$1"
}

install_checkout() {
  local checkout=$root/opt/ringmq
  if ! cmp --silent package-lock.json "$checkout/package-lock.json"; then
    rm -rf "$checkout"; mkdir -p "$checkout"
    cp -a node_modules package-lock.json "$checkout"
  fi
  rm -rf "$checkout"/{dist,deploy,ringmq-*.tgz}
  cp -a package.json dist deploy Dockerfile .dockerignore "$folder"/{load,cgroups}.mjs "$checkout"
  if $PREINSTALL; then sed -i '/^RUN npm install/d' "$checkout/Dockerfile"; fi
  npm pack --silent --ignore-scripts --pack-destination "$checkout" > /dev/null
}

# The machine cannot pull the base image. The stand-in has Debian, Node.js, npm and the user `node`, as that image does,
# and an npm cache from which the Dockerfile installs offline.
make_base_image() {
  local prefix=$folder/packages cache=$base/root/.npm
  if $PREINSTALL; then rm -rf "$cache"; prefix=$base/usr/local; cache=$folder/cache; fi
  install_debian "$base" ''
  install "$(realpath node_modules/.bin/node)" "$base/usr/local/bin/node"
  rm -rf "$base"/usr/local/{bin/ringmq,lib/node_modules}
  mkdir -p "$base/usr/local/lib/node_modules"
  cp -a "$(dirname "$(dirname "$(realpath "$(command -v npm)")")")" "$base/usr/local/lib/node_modules/"
  ln -sf ../lib/node_modules/npm/bin/npm-cli.js "$base/usr/local/bin/npm"
  npm install --silent --global --prefix "$prefix" --cache "$cache" \
    "$root"/opt/ringmq/ringmq-*.tgz "$(grep -o '@aws-sdk/[^ ]*' Dockerfile)"
  printf 'offline=true\nregistry=%s\n' "$(npm config get registry)" > "$base/root/.npmrc"
  chroot "$base" sh -c 'id node > /dev/null 2>&1 || useradd --uid 1000 --create-home node'
  tar cf "$root/root/base.tar" -C "$base" .
}

# Docker has its own disk, which keeps the image for as long as its sources stay the same.
prepare_docker() {
  sha256sum --status --check "$folder/image.sum" 2> /dev/null && return
  make_base_image
  rm -f "$folder/docker.img"
  mke2fs -q -t ext4 "$folder/docker.img" 8G
  echo '/dev/vdb /var/lib/docker ext4 noinit_itable' > "$root/etc/fstab"
  sha256sum "$root"/opt/ringmq/{Dockerfile,package-lock.json,ringmq-*.tgz} > "$folder/image.sum"
}

install_trial() {
  echo '127.0.0.1 localhost' > "$root/etc/hosts"
  : > "$root/etc/resolv.conf"
  cp test/trials/machine/*.sh README.md docs/operations/deploy.md "$root/root/"
  cat > "$root/etc/systemd/system/trial.service" <<END
[Unit]
After=multi-user.target
[Service]
User=root
Environment=LOAD=$LOAD CASES=$CASES
WorkingDirectory=/root
ExecStart=/bin/sh -c "bash guest.sh $* > /dev/ttyS0 2>&1; poweroff -f"
END
  ln -sf ../trial.service "$root/etc/systemd/system/multi-user.target.wants/"
  ln -sf /dev/null "$root/etc/systemd/system/serial-getty@ttyS0.service"
}

mkdir -p "$folder"
install_debian "$root" 'systemd systemd-sysv udev linux-image-cloud-amd64 apparmor iptables iproute2 procps curl jq kcat
  docker.io docker-cli docker-compose docker-buildx systemd-timesyncd'
install_checkout
prepare_docker
install_trial "$@"
rm -f "$folder/disk.img"
mke2fs -q -t ext4 -d "$root" "$folder/disk.img" 12G
# With -icount, the machine's clock counts instructions, so a slow or busy host causes no timeouts in it.
timeout --foreground 2h qemu-system-x86_64 -accel tcg -icount shift=0 -cpu Westmere -m 6144 -nic none \
  -display none -serial stdio -append 'root=/dev/vda rw console=ttyS0 quiet mitigations=off ringmq.trial' \
  -kernel "$root"/boot/vmlinuz-* -initrd "$root"/boot/initrd.img-* \
  -drive "file=$folder/disk.img,format=raw,if=virtio,cache=unsafe" \
  -drive "file=$folder/docker.img,format=raw,if=virtio,cache=unsafe" < /dev/null | tee "$folder/console.log"
grep -q 'checks passed, 0 failed' "$folder/console.log"
